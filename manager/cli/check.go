package cli

import (
	"errors"
	"strings"

	"kiosc/manager/client"
)

// unwell are the reasons why a cluster is not as it should be.
type unwell []string

func (u unwell) Error() string { return "the cluster is unhealthy: " + strings.Join(u, ", ") }

// check returns an unwell where something in the cluster doesn't work. Hosts that drain may be away, and warnings are
// for people.
func check(s client.ClusterStatus) error {
	var wrong unwell
	if !s.Quorum {
		wrong = append(wrong, "no quorum")
	}
	if s.Stale && s.Quorum {
		wrong = append(wrong, "this manager's state is stale")
	}
	for _, n := range s.Nodes {
		if n.Health != "ready" && n.Availability != "drain" {
			wrong = append(wrong, n.Name+" is "+n.Health)
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return wrong
}

// checkRecovery returns an unwell unless everything is known to be recoverable.
func checkRecovery(r *client.Recovery) error {
	switch {
	case r == nil:
		return errors.New("this manager does not report what is recoverable; upgrade it")
	case !r.Recoverable:
		return unwell{"not everything is recoverable"}
	}
	return nil
}
