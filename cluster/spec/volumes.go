package spec

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

// VolumeMount is a named volume of the project in the containers that name it.
type VolumeMount struct {
	Name string // in the project
	Path string // in the container
}

// String is the volume as people write it.
func (v VolumeMount) String() string { return v.Name + ":" + v.Path }

// Personal reports whether the name is a pattern for one volume per visitor.
func (v VolumeMount) Personal() bool { return strings.Contains(v.Name, UserPlaceholder) }

// VisitorIn returns the part of a name that UserPlaceholder stands for, or "" if v is no pattern that matches it.
func (v VolumeMount) VisitorIn(name string) string {
	before, after, pattern := strings.Cut(v.Name, UserPlaceholder)
	rest, starts := strings.CutPrefix(name, before)
	if id, ends := strings.CutSuffix(rest, after); pattern && starts && ends {
		return id
	}
	return ""
}

// UserIDLength is that of a UUID.
const UserIDLength = 36

// volumesField is an object of names and paths in JSON, and name:path, one a line, in forms.
func volumesField() Value {
	v := jsonValue("Expected an object of names and paths.", func(s *Spec) map[string]string {
		paths := make(map[string]string, len(s.Volumes))
		for _, v := range s.Volumes {
			paths[v.Name] = v.Path
		}
		return paths
	}, func(s *Spec, paths map[string]string) {
		s.Volumes = nil
		for _, name := range slices.Sorted(maps.Keys(paths)) {
			s.Volumes = append(s.Volumes, VolumeMount{Name: name, Path: paths[name]})
		}
	})
	v.MaxText = 16 << 10
	v.Text = func(s *Spec) string {
		var lines []string
		for _, v := range s.Volumes {
			lines = append(lines, v.String())
		}
		return strings.Join(lines, "\n")
	}
	v.SetText = func(s *Spec, text string) msg.Text {
		s.Volumes = nil
		list, ok := pairs(text, ":")
		if !ok {
			return "Enter each volume as name:path, such as notebooks:/home/jovyan/work."
		}
		for _, volume := range list {
			s.Volumes = append(s.Volumes, VolumeMount{Name: volume[0], Path: volume[1]})
		}
		return ""
	}
	v.tidy = func(s *Spec) {
		s.Volumes = slices.SortedFunc(slices.Values(s.Volumes), func(a, b VolumeMount) int {
			return cmp.Compare(a.Name, b.Name)
		})
	}
	v.normalize = eachNew(func(s *Spec) *[]VolumeMount { return &s.Volumes }, func(m VolumeMount) VolumeMount {
		m.Name, m.Path = notation.Clean(m.Name), mountPath(m.Path)
		return m
	})
	v.check = checkVolumes
	return v
}

var VolumeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]*$`)

// systemPaths are those that a volume may not lie at or below: what is there is the kernel's.
var systemPaths = []string{"/proc", "/sys", "/dev"}

func checkVolumes(f validate.Result, field string, s *Spec) {
	if len(s.Volumes) > MaxVolumes {
		f.Add(field, msg.New("An app can have at most %d volumes.", MaxVolumes))
	}
	names, paths := make(map[string]bool), make(map[string]bool)
	for _, v := range s.Volumes {
		name := v.Name
		if s.Instances == PerUser {
			name = strings.Replace(name, UserPlaceholder, strings.Repeat("0", UserIDLength), 1)
		}
		switch {
		case len(name) > MaxVolumeName || !VolumeName.MatchString(name):
			f.Add(field, msg.New("A volume name can have up to %d letters, digits, dots, dashes and "+
				"underscores.", MaxVolumeName))
		case names[v.Name]:
			f.Add(field, msg.New("The volume %s is listed twice. Remove one entry.", v.Name))
		}
		if checkPlace(f, field, "volume", v.Path, systemPaths); paths[v.Path] {
			f.Add(field, msg.New("Two volumes use the path %s. Change one of them.", v.Path))
		}
		names[v.Name], paths[v.Path] = true, true
	}
}

// checkPath refuses what is no place for a thing, such as a volume, in a container: reserved are those that it may not
// lie at or below.
func checkPlace(f validate.Result, field string, thing msg.Text, at string, reserved []string) {
	inside := func(dir string) bool { return below(at, dir) }
	switch {
	case !strings.HasPrefix(at, "/"), path.Clean(at) != at, len(at) > MaxPath, strings.ContainsAny(at, ":\x00\r\n"):
		f.Add(field, msg.New("A %s needs an absolute path in the Docker container, such as /home/user/data.", thing))
	case at == "/" || slices.ContainsFunc(reserved, inside):
		f.Add(field, msg.New("A %s cannot be mounted at %s. Choose another path.", thing, at))
	}
}

// below tells whether a path is a directory's or lies below it.
func below(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }
