package cli

import (
	"strings"

	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

// unwell are the reasons why a cluster is not as it should be.
type unwell []string

func (u unwell) Error() string { return "the cluster needs care: " + strings.Join(u, ", ") }

// check returns an unwell where something in the cluster doesn't work. Hosts that drain may be away, and warnings are
// for people.
func check(s site.ClusterStatus) error {
	var wrong unwell
	if !s.Quorum {
		wrong = append(wrong, "no quorum")
	}
	if s.Stale && s.Quorum {
		wrong = append(wrong, "the manager that answers is out of date")
	}
	for _, n := range s.Nodes {
		if n.Health != string(state.Ready) && n.Availability != string(state.Draining) {
			wrong = append(wrong, n.Name+" is "+n.Health)
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return wrong
}
