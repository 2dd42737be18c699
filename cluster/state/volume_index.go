package state

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/spec"
)

// Personal volumes outlive their owner's role, so roles cannot lead to them.
var bucketVolumesOf = bucket("volumes_of") // UUID in a volume's name, key in volumes or snapshot_repositories → nothing

var wholeUUID = regexp.MustCompile("^" + uuidPattern + "$")

// volumeIndexKeys returns the keys in bucketVolumesOf for the key of a volume or of a snapshot repository.
func volumeIndexKeys(record []byte) (keys [][]byte) {
	_, name, _ := strings.Cut(string(record), "\x00")
	name, _, _ = strings.Cut(name, "\x00")
	for ; len(name) >= spec.UserIDLength; name = name[1:] {
		if id := name[:spec.UserIDLength]; id[8] == '-' && wholeUUID.MatchString(id) {
			keys = append(keys, key(id, string(record)))
		}
	}
	return keys
}

func (tx *Tx) indexVolume(record []byte, present bool) (err error) {
	for _, k := range volumeIndexKeys(record) {
		err = errors.Join(err, tx.index(bucketVolumesOf, k, present))
	}
	return err
}

func (tx *Tx) scanVolumeIndex() (keys [][]byte) {
	for _, bucket := range [][]byte{bucketVolumes, bucketSnapshotRepositories} {
		for k := range tx.all(bucket, nil) {
			keys = append(keys, volumeIndexKeys(k)...)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys
}

func (tx *Tx) indexAllVolumes() (err error) {
	for _, k := range tx.scanVolumeIndex() {
		err = errors.Join(err, tx.index(bucketVolumesOf, k, true))
	}
	return err
}

// ProjectsWithVolumesOf returns the IDs of the projects with a volume whose name contains the user's ID. The projects
// and the volumes may have been deleted.
func (tx *Tx) ProjectsWithVolumesOf(user string) (projects []string) {
	add := func(record string) {
		if project, name, _ := strings.Cut(record, "\x00"); strings.Contains(name, user) {
			projects = append(projects, project)
		}
	}
	// Earlier levels have no index, and scan.
	if tx.FeatureLevel() >= ReleaseA3110a68 && wholeUUID.MatchString(user) {
		for _, record := range tx.suffixes(bucketVolumesOf, key(user, "")) {
			add(record)
		}
	} else {
		records := append(tx.suffixes(bucketVolumes, nil), tx.suffixes(bucketSnapshotRepositories, nil)...)
		for _, record := range records {
			add(record)
		}
	}
	slices.Sort(projects)
	return slices.Compact(projects)
}
