package apps

import (
	"path"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Parameter is something that a visitor is asked for before an instance starts.
type Parameter struct {
	spec.Parameter
	Files []FileOption
}

// FileOption is a value of a file parameter. Path includes the folders.
type FileOption struct{ ID, Path string }

// Parameters are those of a container, for whoever may open the app. That includes the visitors of a share link,
// who need the names of the files to choose one.
func (s *Service) Parameters(a auth.Actor, container string) (list []Parameter, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, container, auth.ProxyContainer)
		if err != nil {
			return err
		}
		for _, p := range c.Spec.ParametersOf() {
			one := Parameter{Parameter: p}
			if p.Kind == spec.FileParameter && !state.CameForReview(a.User.Name) {
				if one.Files, err = fileOptions(tx, c.Project); err != nil {
					return err
				}
			}
			list = append(list, one)
		}
		return nil
	})
	return list, err
}

func fileOptions(tx *state.Tx, project string) (options []FileOption, err error) {
	tree, err := tx.FilesOf(project)
	if err != nil {
		return nil, err
	}
	for _, file := range tree.Files {
		folders, err := tx.FolderPath(file.Folder)
		if err != nil {
			return nil, err
		}
		name := file.Name
		for _, folder := range slices.Backward(folders) {
			name = path.Join(folder.Name, name)
		}
		options = append(options, FileOption{file.ID, name})
	}
	slices.SortFunc(options, func(a, b FileOption) int { return strings.Compare(a.Path, b.Path) })
	return options, nil
}

// conflicting replaces the value of a parameter that a URL gives different values. No parameter accepts it.
const conflicting = "\x1f"

// RequestedValues returns the parameter values in a query. If a value was appended to a URL that already had another,
// the user is asked rather than given either.
func RequestedValues(query string) (values map[string]string) {
	for pair := range strings.SplitSeq(query, "&") {
		for name, value := range spec.ValuesInQuery(pair) {
			if earlier, repeated := values[name]; repeated && earlier != value {
				value = conflicting
			} else if values == nil {
				values = make(map[string]string)
			}
			values[name] = value
		}
	}
	return values
}

// normalized gives equal values one spelling, so that their users share an instance. It modifies the map.
func normalized(c *state.Container, values map[string]string) map[string]string {
	for _, p := range c.Spec.ParametersOf() {
		if value, given := values[p.Name]; given && value != conflicting {
			values[p.Name] = p.Normalize(value)
		}
	}
	return values
}

// checkValues returns what is wrong with the values, by parameter. It clears conflicting ones.
func checkValues(tx *state.Tx, c *state.Container, values map[string]string) (fault.Fields, error) {
	wrong := fault.Fields{}
	for _, p := range c.Spec.ParametersOf() {
		value := values[p.Name]
		if value == conflicting {
			wrong.Add(p.Name, "The URL has different values for this parameter. Specify only one.")
			values[p.Name] = ""
			continue
		}
		if !human.ValidText(value) {
			wrong.Add(p.Name, "This field must be valid text.")
			continue
		}
		if text := p.Check(value); text != "" {
			wrong.Add(p.Name, text)
			continue
		}
		if p.Kind == spec.FileParameter {
			file, there, err := tx.File(value)
			if err != nil {
				return nil, err
			}
			if !there || file.Project != c.Project {
				wrong.Add(p.Name, "This file does not exist in the project.")
			}
		}
	}
	return wrong, nil
}
