package apps

import (
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// DefineCopy validates the settings of a new container that come from another site, and seals their secret values. As
// in any copy, they keep their meaning even if the rules for entering them have changed. It authorizes nothing.
func (s *Service) DefineCopy(a auth.Actor, project, id string, from spec.Spec) (state.Container, error) {
	c := state.Container{ID: id, Project: project}
	err := s.define(a, &c, ContainerInput{Spec: from}, from)
	return c, err
}
