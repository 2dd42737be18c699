package apps

import (
	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Parameter is something that a visitor is asked for before an instance starts.
type Parameter struct {
	spec.Parameter
	Files []state.File // to choose from
}

// Parameters are those of a container, for whoever may open the app. Files are offered to those who may see them.
func (s *Service) Parameters(a auth.Actor, container string) (list []Parameter, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, container, auth.ProxyContainer)
		if err != nil {
			return err
		}
		for _, p := range c.ParametersOf() {
			one := Parameter{Parameter: p}
			if p.Kind == spec.FileParameter && a.Check(tx, c.Project, auth.ViewFiles) == nil {
				tree, err := tx.FilesOf(c.Project)
				if err != nil {
					return err
				}
				one.Files = tree.Files
			}
			list = append(list, one)
		}
		return nil
	})
	return list, err
}

// checkValues refuses values that aren't what the container's parameters want.
func checkValues(tx *state.Tx, c *state.Container, values map[string]string) error {
	wrong := fault.Fields{}
	for _, p := range c.ParametersOf() {
		value := values[p.Name]
		if text := p.Check(value); text != "" {
			wrong.Add(p.Name, text)
			continue
		}
		if p.Kind == spec.FileParameter {
			file, there, err := tx.File(value)
			if err != nil {
				return err
			}
			if !there || file.Project != c.Project {
				wrong.Add(p.Name, "There is no such file in the project.")
			}
		}
	}
	return wrong.Err()
}
