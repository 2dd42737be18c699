package enforcer

import (
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
)

// breakage is why the policy of one project is not in force, on a host that can enforce others.
type breakage struct {
	err   error
	since time.Time
}

// noteBroken takes the errors of restricted projects, and warns about a lasting one. Enforcer.syncing is held.
func (e *Enforcer) noteBroken(errs map[string]error) {
	broken := make(map[string]breakage)
	e.mu.Lock()
	for id, err := range errs {
		b, known := e.broken[id]
		if b.err = err; !known {
			b.since = time.Now()
		}
		broken[id] = b
	}
	e.broken = broken
	e.mu.Unlock()
	var warning msg.Text
	if ids := e.Broken(); len(ids) > 0 {
		warning = msg.New("The egress policy of project %s cannot be enforced, so its apps do not run on this "+
			"host: %s.", ids[0], broken[ids[0]].err)
		if len(ids) > 1 { // otherwise, accepting the first project's risk would hide the others
			warning = msg.New("%s Other affected projects: %s.", warning, strings.Join(ids[1:], ", "))
		}
	}
	e.cfg.Warn("egress-network", warning)
}

// Broken lists the projects whose policy has not been in force for so long that their apps must be stopped.
func (e *Enforcer) Broken() (projects []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, b := range e.broken {
		if time.Since(b.since) > patience {
			projects = append(projects, id)
		}
	}
	slices.Sort(projects)
	return projects
}
