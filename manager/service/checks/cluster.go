package checks

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

const (
	// downPatience lets nodes restart, and patience lets temporary problems pass, before anybody is notified.
	downPatience = time.Minute
	patience     = 10 * time.Minute

	adminPages = "/kioscadmin/overview/"
	nodesPage  = adminPages + "nodes"

	// redundantVoters is the smallest number of managers that keeps a quorum without one of them.
	redundantVoters = 3

	noLeader    msg.Text = "The cluster has no leader, so no changes can be made."
	needsLeader msg.Text = "This cannot be checked without a leader."
	notKnownYet msg.Text = "This manager cannot check this at the moment."
)

var errNoLeader = fault.New(fault.Unavailable, noLeader)

// codeOfTopic classifies the warnings about nodes. All others are node-health.
var codeOfTopic = map[string]string{
	wire.TopicSetup:          "node-setup",
	wire.TopicDisk:           "disk-space",
	wire.TopicSettings:       "settings-differ",
	wire.TopicClock:          "clock",
	wire.TopicFirewall:       "host-firewall",
	wire.TopicWebCertificate: "web-certificate",
	wire.TopicKeys:           "cluster-certificates",
}

// load reads what several checks need.
func (v *survey) load() (err error) {
	if v.Cluster, err = v.Site.ClusterStatus(operator); err != nil {
		return err
	}
	if v.Cluster.Quorum {
		if v.tasks, err = v.Site.Tasks(v.ctx, operator); err != nil && fault.CodeOf(err) != fault.Unavailable {
			return err
		}
	}
	if v.leaderless = !v.Cluster.Quorum || err != nil; v.leaderless {
		v.fail("leader", nodesPage, noLeader)
	} else if v.Cluster.Stale {
		v.fail("leader", nodesPage, "This manager is behind the leader, so its results may be out of date.")
	}
	if v.Facts == nil {
		return nil
	}
	facts, err := v.Facts()
	v.facts = &facts
	return err
}

func (v *survey) nodes() error {
	voters, votersDown, ready := 0, 0, 0
	for i := range v.Cluster.Nodes {
		n := &v.Cluster.Nodes[i]
		if n.Voter {
			voters++
			if n.Health == string(state.Down) {
				votersDown++
			}
		}
		if isHost(n) && n.Health == string(state.Ready) && n.Availability != string(state.Draining) {
			ready++
		}
		v.node(n)
	}
	if voters < redundantVoters {
		v.fail("single-manager", nodesPage, "The site has fewer than three voting managers, so it does not survive "+
			"the loss of one.", strconv.Itoa(voters))
	} else if v.leaderless {
		v.unknown(needsLeader, "single-manager")
	} else if voters-votersDown-1 <= voters/2 { // node-down reports the failure
		v.unknown("A voting manager is down, so the site may not survive the loss of another.", "single-manager")
	}
	if v.leaderless { // only the leader hears from Docker hosts
		v.unknown(needsLeader, "node-down", "docker-hosts", "node-health", "node-setup", "disk-space", "clock",
			"web-certificate", "cluster-certificates", "host-firewall")
	} else if ready == 0 {
		v.fail("docker-hosts", nodesPage, "No Docker host is ready, so apps cannot start.")
	}
	return nil
}

func isHost(n *site.NodeStatus) bool { return n.Role != string(state.ManagerNode) }

func (v *survey) node(n *site.NodeStatus) {
	down, prefix := msg.New("The manager %s is down.", n.Name), msg.New("Manager %s: ", n.Name)
	if isHost(n) {
		down, prefix = msg.New("The Docker host %s is down.", n.Name), msg.New("Docker host %s: ", n.Name)
	}
	first, page := len(v.Results), site.NodePage+n.ID
	says := func(text msg.Text) msg.Text { return msg.New("%s%s", prefix, text) }
	isDown := n.Health == string(state.Down)
	var warnings wire.Warnings
	if isDown { // its earlier warnings are out of date
		r := v.notify("node-down", site.Concern{Key: n.ID + " down", Text: down, Page: page, Patience: downPatience})
		if n.Availability == string(state.Draining) { // planned maintenance
			r.Severity = info
		}
	} else {
		warnings.AddList(n.Warnings, n.WarningTopics)
	}
	for i, text := range warnings.Texts {
		v.notify(cmp.Or(codeOfTopic[warnings.Topics[i]], "node-health"), site.Concern{
			Key:      n.ID + " " + cause(text.String()),
			Text:     says(text),
			Page:     page,
			Patience: patience,
		})
	}
	if isHost(n) {
		const tooOld msg.Text = "Its agent is too old for this check, or has not reported yet."
		silent := isDown || v.leaderless
		mentionsEgress := func(text msg.Text) bool { return strings.Contains(text.String(), n.EgressProblem.String()) }
		switch {
		case !silent && n.EgressProblem != "" && !slices.ContainsFunc(warnings.Texts, mentionsEgress):
			// It is among the warnings only once a project needs it. Another, accepted warning must not hide it.
			v.fail("host-firewall", page, says(n.EgressProblem), n.EgressProblem.String())
		case slices.Contains(warnings.Topics, wire.TopicFirewall):
		case silent || n.Diagnosed && (!n.EgressVerified || n.Health != string(state.Ready)):
			v.add("host-firewall", client.CheckUnknown, says("Its current state is unknown."))
		case !n.Diagnosed:
			v.add("host-firewall", client.CheckUnknown, says(tooOld))
		default:
			v.add("host-firewall", client.CheckOK, says(catalog[position("host-firewall")].Passed))
		}
		if !silent && !n.Diagnosed {
			v.add("clock", client.CheckUnknown, says(tooOld))
		}
		if !silent && n.DiskSize == 0 {
			v.add("disk-space", client.CheckUnknown, says("Its free disk space is unknown."))
		}
	}
	for i := first; i < len(v.Results); i++ {
		v.Results[i].Node, v.Results[i].Subject = n.ID, n.Name
	}
}

// cause is the beginning of a warning without its figures, which stays the same while the problem lasts.
func cause(warning string) string {
	for _, end := range []string{": ", ". "} {
		warning, _, _ = strings.Cut(warning, end)
	}
	return withoutFigures(warning)
}

func withoutFigures(text string) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(text), func(word string) bool {
		return strings.ContainsAny(word, "0123456789")
	}), " ")
}

func (v *survey) failedTasks() error {
	if v.leaderless {
		v.unknown(needsLeader, "tasks", "backup-result")
	}
	for _, task := range v.tasks {
		if task.Last == nil || task.Last.Error == "" {
			continue
		}
		code, page, text := "tasks", adminPages+"tasks", msg.New("The task %s failed: %s", task.Name, task.Last.Error)
		if task.Name == site.BackupTask {
			code, page = "backup-result", site.BackupsPage
			text = msg.New("Scheduled backups need attention. %s", task.Last.Error)
		}
		r := v.notify(code, site.Concern{Key: "task " + task.Name, Text: text, Page: page, Patience: patience})
		r.Subject = task.Name
	}
	return nil
}

// decisions finds what waits for an administrator.
func (v *survey) decisions() error {
	undecided, err := v.People.DecisionsNeeded(operator)
	if err != nil {
		return err
	}
	if undecided > 0 {
		v.notify("directory-accounts", site.Concern{Key: "directory decisions", Page: adminPages + "users",
			Text: "Some LDAP users cannot log in until an administrator decides whether an existing account is " +
				"theirs."})
	}
	blocked, err := v.Images.BlockedByPush(operator)
	if blocked > 0 {
		v.notify("pushed-images", site.Concern{Key: "pushed images", Page: adminPages + "images",
			Text: "Some apps have pushed images, which the image allow list does not admit. They keep running, but " +
				"cannot start again until you allow pushed images."})
	}
	return err
}
