//go:build linux

package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"kiosc/cluster/pki"
	"kiosc/manager/settings"
)

// Options are what the administrator asks for.
type Options struct {
	// Settings are values by variable name. Files that they name are copied to the settings directory.
	Settings map[string]string
	// Environment has lines NAME=value, from which secrets and the settings that accompany them are taken.
	Environment []string
	Policies    Policies
	NoAgent     bool
}

// Plan is the changes that a run makes.
type Plan struct {
	// Notes are advice for the administrator. Apply adds to them.
	Notes []string

	machine        *Machine
	progress       progress
	resumed        bool
	manager, agent *node // nil if the plan does not cover it
	// renewal is set if the run only replaces the certificate, and so starts and enables nothing.
	renewal bool
	// steps prepare the machine before any service starts.
	steps         []step
	policyChanges []step
}

type step struct {
	text  string
	apply func(context.Context) error
}

func mistake(format string, args ...any) error {
	return settings.Mistakes{fmt.Sprintf(format, args...)}
}

// ErrNoURL reports that the machine has no site, and that the options describe none.
var ErrNoURL = errors.New("a new site needs --url, such as https://kiosc.example.org. To add this machine to an " +
	"existing site, use --join and --token")

// Plan computes the changes. If the options or the present settings are wrong, the error is ErrNoURL or a
// settings.Mistakes.
func (m *Machine) Plan(ctx context.Context, o Options) (_ *Plan, err error) {
	p := &Plan{machine: m}
	if p.progress, p.resumed, err = m.readProgress(); err != nil {
		return nil, err
	}
	if p.manager, err = m.readNode(ctx, "manager", settings.Manager, &p.progress.Manager); err != nil {
		return nil, err
	}
	if p.agent, err = m.readNode(ctx, "agent", settings.Agent, &p.progress.Agent); err != nil {
		return nil, err
	}
	// A run that ended before it saved the new manager's settings has left nothing to continue.
	if n := p.manager; n.New && !n.member && !slices.ContainsFunc(slices.Collect(maps.Keys(n.Written)), n.owns) {
		n.New, p.progress.NewSite, p.progress.Policies, p.resumed = false, false, Policies{}, false
		p.agent.New = p.agent.New && p.agent.member
	}
	given := p.requested(o)
	if err := p.chooseRoles(given, o); err != nil {
		return nil, err
	}
	if p.manager != nil {
		if err := p.planManager(given); err != nil {
			return nil, err
		}
	}
	if p.agent != nil {
		if err := p.planAgent(ctx, given); err != nil {
			return nil, err
		}
	}
	if err := p.planPorts(ctx); err != nil {
		return nil, err
	}
	err = p.planPolicies(ctx, o.Policies)
	p.planRenewal(o)
	return p, err
}

// planRenewal keeps an unattended run, such as certbot's hook, from undoing an administrator's "systemctl stop".
func (p *Plan) planRenewal(o Options) {
	p.renewal = p.manager != nil && o.Settings["KIOSC_TLS_CERT"] != "" && !p.progress.NewSite && !p.progress.Backup &&
		p.progress.Policies.empty() && !slices.ContainsFunc(p.nodes(), (*node).mustRestart)
	if !p.renewal {
		return
	}
	for _, n := range p.nodes() {
		if !n.active {
			p.note("%s is stopped, and was not started. To start it, run: systemctl start %[1]s", n.unit())
		}
	}
	if p.agent != nil && !p.agent.active {
		p.agent = nil
	}
}

var fromEnvironment = strings.Fields("EMAIL_URL EMAIL_SENDER KIOSC_EMAIL_CA_FILE KIOSC_ACME_CA_FILE " +
	"KIOSC_ACME_EAB_KEY_ID KIOSC_ACME_EAB_KEY KIOSC_BACKUPS_PASSPHRASE KIOSC_ADMIN_PASSWORD")

// requested adds the relevant variables of the environment to the settings.
func (p *Plan) requested(o Options) map[string]string {
	given, environment := make(map[string]string), variables(o.Environment)
	maps.Copy(given, o.Settings)
	maps.DeleteFunc(given, func(_, value string) bool { return value == "" })
	names := slices.Clone(fromEnvironment)
	if given["KIOSC_JOIN"] != "" {
		names = append(names, "KIOSC_JOIN_TOKEN")
	}
	// A shell may have AWS credentials for another purpose.
	if slices.ContainsFunc([]string{"KIOSC_STORE", "KIOSC_BACKUPS_DIR"}, func(name string) bool {
		return strings.HasPrefix(given[name], "s3://")
	}) {
		names = append(names, settings.ForS3...)
	}
	for _, name := range names {
		if given[name]+given[name+"_FILE"] != "" {
			continue
		}
		for _, name := range []string{name, name + "_FILE"} {
			if environment[name] != "" {
				given[name] = environment[name]
			}
		}
	}
	return given
}

// chooseRoles decides which nodes the plan covers, and which of them are new.
func (p *Plan) chooseRoles(given map[string]string, o Options) error {
	manager, agent := p.manager, p.agent
	for _, name := range firstStartOnly {
		if err := inline(given, name); err != nil {
			return err
		}
	}
	if given["KIOSC_JOIN"]+given["KIOSC_JOIN_TOKEN"] != "" {
		return p.chooseJoiningRole(given, o)
	}
	hasAgent := agent.New || agent.member && (agent.enabled || agent.active)
	switch {
	case manager.member || manager.New:
	case manager.enabled:
		return mistake("kiosc-manager is enabled, but %s has no site. If its disk is not mounted, mount it; if the "+
			"data is lost, restore a backup (docs/backups.md). To create an empty site instead, first run: "+
			"systemctl disable --now kiosc-manager", manager.before.DataDir)
	case manager.active:
		return mistake("kiosc-manager is running, but %s has no site. If it gets its settings elsewhere, move them "+
			"to %s. Otherwise, first run: systemctl stop kiosc-manager", manager.before.DataDir, manager.env.path)
	case agent.member || agent.New || agent.enabled:
		p.manager = nil
		return agentOnly(o)
	case given["KIOSC_URL"] == "" && !manager.has("KIOSC_URL") && !manager.has("KIOSC_JOIN"):
		return ErrNoURL
	default:
		manager.New, p.progress.NewSite = true, !manager.has("KIOSC_JOIN")
		agent.New, hasAgent = p.progress.NewSite, p.progress.NewSite
	}
	if o.NoAgent || !hasAgent {
		agent.New, p.agent = false, nil
	}
	return nil
}

func (p *Plan) chooseJoiningRole(given map[string]string, o Options) error {
	if given["KIOSC_JOIN"] == "" || given["KIOSC_JOIN_TOKEN"] == "" {
		return mistake("joining needs both --join and --token. On a manager, run \"kiosc join-token agent\" or " +
			"\"kiosc join-token manager\"")
	}
	token, err := pki.ParseJoinToken(given["KIOSC_JOIN_TOKEN"])
	if err != nil {
		return mistake("--token: %v", err)
	}
	if p.progress.NewSite {
		return mistake("the setup of a new site on this machine is unfinished. Run \"kiosc setup\" to complete it")
	}
	n := p.manager
	if token.Role == pki.RoleAgent {
		n, p.manager, err = p.agent, nil, agentOnly(o)
	} else if p.agent = nil; n.member && !n.has("KIOSC_JOIN") {
		err = mistake("the manager in %s already belongs to a site, so it cannot join one", n.before.DataDir)
	}
	if n.New = n.New || !n.member; n.member {
		p.note("The %s has already joined a site, so the token was not used.", n.role)
	} else if n == p.manager && given["KIOSC_STORE"] == "" && !n.has("KIOSC_STORE") {
		p.note("Without --store, this manager does not share the site's content store, so snapshots and the image " +
			"archive can become unavailable. Run \"kiosc store migrate\" first; see docs/backups.md#content-store.")
	}
	return err
}

var agentSettings = []string{"KIOSC_JOIN", "KIOSC_JOIN_TOKEN", "KIOSC_NAME"}

func agentOnly(o Options) error {
	other := o.NoAgent || !o.Policies.empty()
	for name := range o.Settings {
		other = other || !slices.Contains(agentSettings, name)
	}
	if other {
		return mistake("a Docker host of an existing site takes only --join, --token and --name. To add a manager, " +
			"use --join with a manager token")
	}
	return nil
}

func (p *Plan) planManager(given map[string]string) error {
	n := p.manager
	if n.member {
		maps.DeleteFunc(given, func(name, _ string) bool { return slices.Contains(firstStartOnly, name) })
	} else if p.progress.NewSite {
		given["KIOSC_BOOTSTRAP"] = "true"
	}
	if given["KIOSC_ADMIN_PASSWORD"] != "" || n.has("KIOSC_ADMIN_PASSWORD") {
		p.progress.OwnPassword = true
	}
	if err := p.addDefaults(given); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value, err := given[name], error(nil)
		if namesFile(name) {
			value, err = p.planCopy(name, value)
		}
		if err == nil {
			err = n.set(name, value)
		}
		if err != nil {
			return err
		}
	}
	if err := p.planPassphrase(); err != nil {
		return err
	}
	p.progress.Backup = p.progress.Backup && n.has("KIOSC_BACKUPS_DIR")
	if err := n.validate(); err != nil {
		return err
	}
	if err := p.checkTLS(given["KIOSC_TLS_CERT"] != ""); err != nil {
		return err
	}
	return p.planDirectories()
}

// addDefaults completes the requested settings.
func (p *Plan) addDefaults(given map[string]string) error {
	n := p.manager
	hasPassphrase := given[passphrase]+given[passphraseFile] != "" || n.has(passphrase)
	if n.New && !p.resumed && !n.has("KIOSC_BACKUPS_DIR") && (p.progress.NewSite || hasPassphrase) {
		given["KIOSC_BACKUPS_DIR"] = cmp.Or(given["KIOSC_BACKUPS_DIR"], p.machine.backups)
	}
	if n.New && !p.progress.NewSite && !hasPassphrase {
		p.note("This manager takes no backups while it leads. Run setup again with --backups-dir and a copy of the " +
			"other managers' passphrase in --passphrase-file.")
	}
	value := func(name string) string { return cmp.Or(given[name], n.env.values[name]) }
	newURL := !sameValue(n.env.values["KIOSC_URL"], value("KIOSC_URL"))
	if !newURL && (!n.New || p.resumed) {
		return nil
	}
	listen, err := defaultListen(value)
	if listen != "" && given["KIOSC_LISTEN"] == "" && (!n.has("KIOSC_LISTEN") || n.owns("KIOSC_LISTEN")) {
		given["KIOSC_LISTEN"] = listen
	}
	return err
}

func (p *Plan) planAgent(ctx context.Context, given map[string]string) error {
	n, wanted := p.agent, make(map[string]string)
	if p.manager == nil {
		wanted = given
	} else if n.New {
		wanted["KIOSC_NAME"] = given["KIOSC_NAME"]
		if !n.has("KIOSC_JOIN") {
			wanted["KIOSC_JOIN"] = localAddress(p.manager.after.Manager.ClusterListen)
		}
		if !n.member && n.has("KIOSC_JOIN_TOKEN") && !n.owns("KIOSC_JOIN_TOKEN") {
			return mistake("%s sets KIOSC_JOIN_TOKEN for another site. Remove that line, or use --no-agent", n.env.path)
		}
		n.standIns["KIOSC_JOIN_TOKEN"] = pki.JoinToken{Role: pki.RoleAgent, Secret: strings.Repeat("a", 32)}.String()
	}
	for _, name := range agentSettings {
		if wanted[name] != "" && !(n.member && name == "KIOSC_JOIN_TOKEN") {
			if err := n.set(name, wanted[name]); err != nil {
				return err
			}
		}
	}
	if err := n.validate(); err != nil || !n.New {
		return err
	}
	return p.planDockerHost(ctx)
}

// localAddress is where this machine reaches a listen address.
func localAddress(listen string) string {
	if _, port, _ := net.SplitHostPort(listen); onAllAddresses(listen) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

func (p *Plan) nodes() []*node {
	return slices.DeleteFunc([]*node{p.manager, p.agent}, func(n *node) bool { return n == nil })
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func (p *Plan) add(text string, apply func(context.Context) error) {
	p.steps = append(p.steps, step{text, apply})
}

// Changes describes each change in order, with secrets masked. It is empty if Apply would only verify the machine.
func (p *Plan) Changes() (list []string) {
	if p.resumed {
		list = append(list, "Continue the unfinished setup")
	}
	for _, s := range p.steps {
		list = append(list, s.text)
	}
	for _, n := range p.nodes() {
		for _, name := range n.changed {
			text := fmt.Sprintf("Set %s=%s in %s", name, n.shown(name, n.env.values[name]), n.env.path)
			if slices.Contains(firstStartOnly, name) {
				text += ", for the first start only"
			}
			list = append(list, text)
		}
		if p.renewal {
			continue
		}
		if !n.enabled {
			list = append(list, "Enable "+n.unit())
		}
		if !n.active {
			list = append(list, "Start "+n.unit())
		} else if n.mustRestart() {
			list = append(list, "Restart "+n.unit())
		}
	}
	for _, s := range p.policyChanges {
		list = append(list, s.text)
	}
	if p.progress.Backup && p.manager != nil {
		list = append(list, "Take a backup")
	}
	if p.progress.NewSite && !p.progress.OwnPassword {
		list = append(list, "Generate the password of the user admin")
	}
	return list
}

// mustRestart includes every retry of a new node, whose settings the administrator may have corrected by hand.
func (n *node) mustRestart() bool { return n.Restart || n.New }
