//go:build linux

package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// progress is the remaining work of an unfinished run.
type progress struct {
	// NewSite is set if the run creates the site.
	NewSite bool
	// OwnPassword is set if the administrator has chosen the first password.
	OwnPassword bool
	// Backup is set until a backup has proved the new backup settings.
	Backup   bool
	Policies Policies
	Manager  nodeProgress
	Agent    nodeProgress
}

type nodeProgress struct {
	// New is set if the run creates or joins the node, and Restart if it changes the service's settings.
	New, Restart bool
	// Written are the variables that the run has set. The next one may correct them.
	Written map[string]string
}

func (m *Machine) progressFile() string { return filepath.Join(m.etc, ".setup-unfinished") }

func (m *Machine) readProgress() (p progress, found bool, err error) {
	raw, err := os.ReadFile(m.progressFile())
	if errors.Is(err, os.ErrNotExist) {
		return p, false, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &p)
	}
	if err != nil {
		return p, false, fmt.Errorf("reading %s, the progress of an unfinished setup: %w", m.progressFile(), err)
	}
	return p, true, nil
}

func (p *Plan) saveProgress() error {
	raw, err := json.Marshal(p.progress)
	if err != nil {
		return fmt.Errorf("encoding the progress: %w", err)
	}
	return writeFile(p.machine.progressFile(), raw, 0o600, -1, -1)
}
