//go:build linux

package setup

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"kiosc/cluster/pki"
	"kiosc/manager/node/datadir"
	"kiosc/manager/settings"
)

// firstStartOnly are the variables that are removed once the node has started.
var firstStartOnly = []string{"KIOSC_BOOTSTRAP", "KIOSC_JOIN_TOKEN", "KIOSC_ADMIN_PASSWORD"}

// node is the manager or the agent of this machine.
type node struct {
	*nodeProgress
	role    string
	program settings.Program
	env     *envFile
	// before are the settings on disk, which may be incomplete, and after the validated result of the plan.
	before, after *settings.Values
	// member reports whether the data directory belongs to a cluster.
	member, enabled, active bool
	// changed are the variables that this plan sets.
	changed []string
	// standIns replace variables during validation, because their files or tokens do not exist yet.
	standIns map[string]string
}

func (m *Machine) readNode(ctx context.Context, role string, program settings.Program, p *nodeProgress) (*node, error) {
	env, err := readEnvFile(filepath.Join(m.etc, role+".env"))
	if err != nil {
		return nil, err
	}
	if p.Written == nil {
		p.Written = make(map[string]string)
	}
	n := &node{nodeProgress: p, role: role, program: program, env: env, standIns: make(map[string]string)}
	n.before, _ = n.read() // validate reports the mistakes that the plan leaves
	n.enabled = m.property(ctx, n.unit(), "UnitFileState") == "enabled"
	n.active = slices.Contains([]string{"active", "activating", "reloading"}, m.property(ctx, n.unit(), "ActiveState"))
	if program == settings.Manager {
		dir := n.before.DataDir
		n.member = datadir.Started(dir) && !(p.New && exists(filepath.Join(dir, datadir.FirstStartFile)))
	} else {
		identity, err := pki.LoadIdentity(n.before.DataDir)
		n.member = err == nil && identity.Valid(time.Now())
	}
	return n, nil
}

func (n *node) unit() string { return "kiosc-" + n.role }

func (n *node) read() (*settings.Values, error) {
	values := maps.Clone(n.env.values)
	maps.Copy(values, n.standIns)
	var environment []string
	for name, value := range values {
		environment = append(environment, name+"="+value)
	}
	v := settings.New(n.program)
	v.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
	return v, v.Read(environment)
}

func (n *node) validate() (err error) {
	n.after, err = n.read()
	if mistakes, ok := errors.AsType[settings.Mistakes](err); ok {
		return inFile(n.env.path, mistakes)
	}
	return err
}

// has reports whether a variable is set, directly or through a file.
func (n *node) has(name string) bool { return n.env.values[name]+n.env.values[name+"_FILE"] != "" }

// owns reports whether a variable is as an unfinished run wrote it.
func (n *node) owns(name string) bool {
	return n.Written[name] != "" && n.Written[name] == n.env.values[name]
}

// set plans a variable, unless the administrator has given it another value.
func (n *node) set(name, value string) error {
	present := n.env.values[name]
	switch {
	case sameValue(present, value):
		return nil
	case present != "" && !n.owns(name):
		return mistake("%s sets %s to %s, but %s was requested. Setup never overwrites a setting; edit or remove "+
			"that line, or omit the option", n.env.path, name, n.shown(name, present), n.shown(name, value))
	}
	if err := n.env.set(name, value); err != nil {
		return err
	}
	n.Written[name], n.Restart, n.changed = value, true, append(n.changed, name)
	return nil
}

func sameValue(a, b string) bool {
	x, errA := strconv.ParseBool(a)
	y, errB := strconv.ParseBool(b)
	return a == b || errA == nil && errB == nil && x == y ||
		strings.Contains(a, "/") && strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/")
}

// shown masks a secret.
func (n *node) shown(name, value string) string {
	v := settings.New(n.program)
	v.Use(pflag.NewFlagSet("", pflag.ContinueOnError), name, strings.TrimSuffix(name, "_FILE"))
	_ = v.Read([]string{name + "=" + value}) // an invalid value is shown too
	for _, given := range v.Given() {
		if given.Key == name {
			return given.Value.String()
		}
	}
	return "(secret)"
}

func (n *node) identityDir() string {
	if n.program == settings.Manager {
		return filepath.Join(n.after.DataDir, datadir.NodeDir)
	}
	return n.after.DataDir
}
