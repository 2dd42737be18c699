//go:build linux

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/agent/engine"
	"kiosc/cluster/pki"
	"kiosc/manager/settings"
)

// devDocker is the Docker Engine of kiosc dev.
type devDocker struct {
	// context is nil if a setting or DOCKER_HOST names the engine.
	context *engine.Context
	// shown is for the greeting.
	shown string
	// record is the file that ties a new data directory to the context, and empty for one that is in use already.
	record string
}

// findDevDocker selects an engine with the Docker CLI's precedence, and checks that it responds. A data directory keeps
// the context of its first start, because its apps, images and volumes are there.
func findDevDocker(cmd *cobra.Command, v *settings.Values) (d devDocker, err error) {
	agentDir := filepath.Join(v.DataDir, "agent")
	record := filepath.Join(agentDir, "docker-context")
	if _, err := pki.LoadIdentity(agentDir); errors.Is(err, os.ErrNotExist) {
		d.record = record
	}
	if d.shown = cmp.Or(v.Engine.Host, getenv(cmd, "DOCKER_HOST")); d.shown != "" {
		return d, engine.Check(cmd.Context(), d.shown)
	}
	configDir := cmp.Or(getenv(cmd, "DOCKER_CONFIG"), filepath.Join(getenv(cmd, "HOME"), ".docker"))
	requested := getenv(cmd, "DOCKER_CONTEXT")
	current := requested
	if current == "" {
		if current, err = engine.CurrentContext(configDir); err != nil && d.record != "" {
			return d, err
		}
	}
	name, advice := current, `To use another Docker Engine, run "docker context use NAME", or set DOCKER_HOST`
	if requested != "" {
		advice = "To use another Docker Engine, change DOCKER_CONTEXT, or set DOCKER_HOST"
	}
	if d.record == "" {
		raw, err := os.ReadFile(record)
		if err != nil && !errors.Is(err, os.ErrNotExist) { // earlier releases used the default socket
			return d, fmt.Errorf("reading the Docker context of the data directory: %w", err)
		}
		name = cmp.Or(strings.TrimSpace(string(raw)), engine.DefaultContext)
		advice = fmt.Sprintf("The apps of the data directory %s are in this context. If its Docker Engine has "+
			"another address now, set DOCKER_HOST. To use another engine, specify a new --data-dir", v.DataDir)
	}
	found, err := engine.LoadContext(configDir, name)
	switch {
	case err != nil:
	case found.Remote && requested != name: // a context that was left selected is often that of a production host
		err = fmt.Errorf("the Docker Engine at %s is on another machine; if kiosc dev should run apps there, set "+
			"DOCKER_CONTEXT=%s", found, name)
	default:
		err = found.Check(cmd.Context())
	}
	if err != nil {
		return d, fmt.Errorf("%w\n%s", err, advice)
	}
	d.context, d.shown = &found, found.String()
	if current != "" && current != name {
		d.shown += fmt.Sprintf("\n            This site's apps are there. To use the context %q, specify a new "+
			"--data-dir.", current)
	}
	return d, nil
}

// remember must be called while the data directory is locked, and before the agent joins.
func (d devDocker) remember() error {
	if d.record == "" {
		return nil
	}
	name := engine.DefaultContext
	if d.context != nil {
		name = d.context.Name
	}
	err := cmp.Or(os.MkdirAll(filepath.Dir(d.record), 0o700), os.WriteFile(d.record, []byte(name+"\n"), 0o600))
	if err != nil {
		return fmt.Errorf("saving the Docker context of the data directory: %w", err)
	}
	return nil
}
