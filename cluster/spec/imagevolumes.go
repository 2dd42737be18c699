package spec

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// MountPaths returns the paths of the volumes and data mounts.
func (s *Spec) MountPaths() (paths []string) {
	for _, v := range s.Volumes {
		paths = append(paths, v.Path)
	}
	for _, d := range s.DataMounts {
		paths = append(paths, d.Path)
	}
	return paths
}

// Unmounted returns those of an image's VOLUME paths that could have a volume and have none. A volume at a parent
// directory does not count, because Docker mounts an anonymous volume on top of it.
func (s *Spec) Unmounted(paths []string) []string {
	mounts := s.MountPaths()
	return slices.DeleteFunc(slices.Clone(paths), func(at string) bool {
		return slices.Contains(mounts, at) || strings.ContainsAny(at, ":\r\n") ||
			slices.ContainsFunc(systemPaths, func(dir string) bool { return below(at, dir) })
	})
}

// nameStem is short enough to leave space for a visitor's ID.
var nameStem = regexp.MustCompile(`[A-Za-z0-9]{1,12}`)

// AddVolumes adds a volume at each path. The names contain part of the container's ID, so that other containers do not
// share them by accident. Per-user instances get personal volumes.
func (s *Spec) AddVolumes(container string, paths []string) {
	suffix := "-" + container[:min(len(container), 8)]
	if s.Instances == PerUser {
		suffix += "-" + UserPlaceholder
	}
	for _, at := range paths {
		stem := cmp.Or(nameStem.FindString(path.Base(at)), "data")
		name := stem + suffix
		for n := 2; slices.ContainsFunc(s.Volumes, func(v VolumeMount) bool { return v.Name == name }); n++ {
			name = stem + strconv.Itoa(n) + suffix
		}
		s.Volumes = append(slices.Clip(s.Volumes), VolumeMount{Name: name, Path: at})
	}
}
