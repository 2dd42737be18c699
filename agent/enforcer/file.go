package enforcer

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"kiosc/cluster/pki"
)

const (
	// policyFile has the restricted projects and their leases, for an agent that starts without a leader.
	policyFile = "egress.json"
	// savePause limits how often lookups cause a write. They do not wait for it.
	savePause = time.Second
)

func (e *Enforcer) load() map[string]*project {
	projects := make(map[string]*project)
	raw, err := os.ReadFile(filepath.Join(e.cfg.Dir, policyFile))
	var list map[string]project
	if err == nil {
		err = json.Unmarshal(raw, &list)
	}
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			e.cfg.Logger.Warn("cannot read the egress policies; restricted networks stay closed until the leader "+
				"resends them", "error", err)
		}
		return projects
	}
	for id, p := range list {
		p.used = time.Now()
		projects[id] = &p
	}
	e.saved = raw
	return projects
}

// save removes an outdated file if it cannot replace it. Enforcer.syncing is held.
func (e *Enforcer) save() {
	list := e.restrictedProjects()
	raw, err := json.Marshal(list)
	if err == nil && (bytes.Equal(raw, e.saved) || len(list) == 0 && e.saved == nil) {
		return
	}
	path := filepath.Join(e.cfg.Dir, policyFile)
	if err == nil {
		err = pki.WriteFile(path, raw)
	}
	if e.saved = raw; err != nil {
		e.saved = []byte{}
		e.cfg.Logger.Warn("cannot save the egress policies", "error", errors.Join(err, os.RemoveAll(path)))
	}
}

func (e *Enforcer) restrictedProjects() map[string]project {
	list := make(map[string]project)
	e.mu.Lock()
	for id, p := range e.projects {
		if p.Policy.Restricted {
			list[id] = *p
		}
	}
	guards := slices.Collect(maps.Values(e.guards))
	e.mu.Unlock()
	for _, g := range guards {
		g.mu.Lock()
		if p, ok := list[g.network.Project]; ok {
			p.Bridge, p.Leases = g.network.Bridge, slices.Clone(g.leases)
			p.Enforced = g.expected && g.policy.Equal(p.Policy)
			list[g.network.Project] = p
		}
		g.mu.Unlock()
	}
	return list
}
