package spec

import (
	"io/fs"
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

// MountedData is a data mount in the containers that name it.
type MountedData struct {
	Mount  string // name of the DataMount
	Folder string `cbor:",omitempty"` // within it; empty for all of it
	Path   string // in the container
}

// String is the data as people write it.
func (d MountedData) String() string { return d.what() + ":" + d.Path }

func (d MountedData) what() string {
	if d.Folder == "" {
		return d.Mount
	}
	return d.Mount + "/" + d.Folder
}

// mounted reads what people write before and behind the colon.
func mounted(what, path string) MountedData {
	name, folder, _ := strings.Cut(what, "/")
	return MountedData{Mount: name, Folder: folder, Path: path}
}

const FieldDataMounts = "data_mounts"

// dataMountsField is an object of names and paths in JSON, and name:path, one a line, in forms; a folder stands behind
// the name.
func dataMountsField() Value {
	v := jsonValue("Expected an object of names and paths.", func(s *Spec) map[string]string {
		paths := make(map[string]string, len(s.DataMounts))
		for _, d := range s.DataMounts {
			paths[d.what()] = d.Path
		}
		return paths
	}, func(s *Spec, paths map[string]string) {
		s.DataMounts = nil
		for _, what := range slices.Sorted(maps.Keys(paths)) {
			s.DataMounts = append(s.DataMounts, mounted(what, paths[what]))
		}
	})
	v.MaxText = 16 << 10
	v.Text = func(s *Spec) string {
		var lines []string
		for _, d := range s.DataMounts {
			lines = append(lines, d.String())
		}
		return strings.Join(lines, "\n")
	}
	v.SetText = func(s *Spec, text string) msg.Text {
		s.DataMounts = nil
		list, ok := pairs(text, ":")
		if !ok {
			return "Enter each data mount as name:path, such as genomes:/data/genomes."
		}
		for _, data := range list {
			s.DataMounts = append(s.DataMounts, mounted(data[0], data[1]))
		}
		return ""
	}
	v.tidy = func(s *Spec) {
		s.DataMounts = slices.Clone(s.DataMounts)
		for i := range s.DataMounts {
			s.DataMounts[i].Folder = strings.Trim(s.DataMounts[i].Folder, "/")
		}
		slices.SortFunc(s.DataMounts, func(a, b MountedData) int { return strings.Compare(a.what(), b.what()) })
	}
	v.normalize = eachNew(func(s *Spec) *[]MountedData { return &s.DataMounts }, func(d MountedData) MountedData {
		d.Mount, d.Path = notation.Clean(d.Mount), mountPath(d.Path)
		return d
	})
	v.check = checkMountedData
	return v
}

// ownPlaces are those that no data mount may lie at or below: Docker puts files of its own into /etc, also where that
// is the institute's.
var ownPlaces = append([]string{"/etc"}, systemPaths...)

func checkMountedData(f validate.Result, field string, s *Spec) {
	if len(s.DataMounts) > MaxVolumes {
		f.Add(field, msg.New("An app can have at most %d data mounts.", MaxVolumes))
		return
	}
	if len(s.Volumes) > MaxVolumes {
		return // checkVolumes reports it, and each volume would be compared with each data mount below
	}
	named := make(map[string]bool)
	for i, d := range s.DataMounts {
		switch {
		case len(d.Mount) > MaxVolumeName || !VolumeName.MatchString(d.Mount):
			f.Add(field, msg.New("\"%s\" is not a valid data mount name.", d.Mount))
		case d.Folder != "" && (!fs.ValidPath(d.Folder) || d.Folder == "." || len(d.Folder) > MaxPath ||
			strings.ContainsAny(d.Folder, ":\x00\r\n")):
			f.Add(field, msg.New("The folder \"%s\" is not valid. Enter a relative path inside the data mount, such "+
				"as %s/2024/images.", d.Folder, d.Mount))
		case named[d.what()]:
			f.Add(field, msg.New("The data mount %s is listed twice. Remove one entry.", d.what()))
		}
		named[d.what()] = true
		checkPlace(f, field, "data mount", d.Path, ownPlaces)
		// For what lies below, Docker would make a directory in the institute's data.
		for _, other := range s.placesBeside(i) {
			if below(other, d.Path) {
				f.Add(field,
					msg.New("Cannot mount at %s, because the data mount %s is mounted at %s. Choose a path outside "+
						"it.", other, d.what(), d.Path))
			}
		}
	}
}

// placesBeside are where a container has its volumes, and its data mounts but for one.
func (s *Spec) placesBeside(data int) (places []string) {
	for _, v := range s.Volumes {
		places = append(places, v.Path)
	}
	for i, d := range s.DataMounts {
		if i != data {
			places = append(places, d.Path)
		}
	}
	return places
}
