package site

import (
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// DockerHost finds a Docker host by ID, ID prefix or name, for administrators.
func (s *Service) DockerHost(a auth.Actor, name string) (state.Node, error) {
	return s.findNode(a, name, (*state.Tx).Agents)
}

// shortestID is the minimum length of an ID prefix.
const shortestID = 6

// findNode finds a node by ID, ID prefix or name. A manager and an agent on one machine share their default name, so
// the first group with a match decides. A full ID always wins.
func (s *Service) findNode(a auth.Actor, name string,
	groups ...func(*state.Tx) ([]state.Node, error)) (state.Node, error) {
	if err := a.CheckAdmin(); err != nil {
		return state.Node{}, err
	}
	var matches []state.Node
	err := s.store.View(func(tx *state.Tx) error {
		for _, group := range groups {
			list, err := group(tx)
			if err != nil {
				return err
			}
			if i := slices.IndexFunc(list, func(n state.Node) bool { return n.ID == name }); i >= 0 {
				matches = list[i : i+1]
				return nil
			}
			if len(matches) == 0 {
				matches = slices.DeleteFunc(list, func(n state.Node) bool {
					return n.Name != name && (len(name) < shortestID || !strings.HasPrefix(n.ID, name))
				})
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return state.Node{}, err
	case len(matches) == 0:
		return state.Node{}, fault.New(fault.NotFound,
			msg.New("Node %s not found. Run \"kiosc node ls\" to list the nodes.", name))
	case len(matches) == 1:
		return matches[0], nil
	}
	var choices []string
	for _, n := range matches {
		choices = append(choices, n.ID+" ("+string(n.Role)+")")
	}
	return state.Node{}, fault.New(fault.Conflict,
		msg.New("Several nodes are named %s. Specify one of these IDs: %s.", name, strings.Join(choices, ", ")))
}

// dispensable returns the nodes that a cluster can do without: all except a sole manager.
func dispensable(tx *state.Tx) ([]state.Node, error) {
	managers, err := tx.Managers()
	if err != nil {
		return nil, err
	}
	if len(managers) == 1 {
		return tx.Agents()
	}
	return tx.Nodes()
}
