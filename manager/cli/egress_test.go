package cli_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestProjectUpdate_Egress(t *testing.T) {
	s := newSite(t)
	require.Equal(t, "Egress  open (site default)\n", s.ok("project", "egress", "Mice"))
	_, stderr, _ := s.run("project", "egress", "Mice", "--allow", "a.org")
	require.Contains(t, stderr, "Nothing was added")
	require.Regexp(t, `Egress +a.org:80, a.org:443, \*.b.org\n`,
		s.ok("project", "update", "Mice", "--egress", "a.org:80,443", "--egress", "*.b.org"))
	require.Regexp(t, `(?s)Project +Rats\n.*Egress +none\n`,
		s.ok("project", "update", "Mice", "--egress", "none", "--title", "Rats"))
	require.Equal(t, "Egress  a.org\n", s.ok("project", "egress", "Rats", "--allow", "a.org"))

	require.Contains(t, s.refused(1, "project", "update", "Rats", "--egress", "opne", "--title", "Mice"), "opne")
	s.refused(1, "project", "update", "Rats", "--egress", "open", "--title", "")
	s.refused(1, "project", "update", "Rats", "--egress", "")
	s.refused(1, "project", "update", "Rats", "--egress", "none", "--egress-lock")
	s.refused(2, "project", "egress", "Rats", "--allow", "b.org", "--allow", "c.org")
	require.Equal(t, "Egress  a.org\n", s.ok("project", "egress", "Rats"))

	s.as("root")
	require.Contains(t, s.ok("project", "update", "Rats", "--egress-lock", "--json"), `"full_title": "Rats"`)
	require.Contains(t, s.ok("project", "update", "Rats", "--egress", "default"), "open (site default, locked)\n")
	require.Contains(t, s.ok("project", "update", "Rats", "--egress-lock=false"), "open (site default)\n")
	require.Regexp(t, `Egress +none\n`, s.ok("project", "create", "Patients", "--egress", "none"))
}

func TestProjectUpdate_EgressOfUpstreamProject(t *testing.T) {
	s := newSite(t)
	s.Do(&state.UpstreamTaken{ID: uuid.NewString(), Projects: []state.UpstreamProject{{
		ID:         uuid.NewString(),
		Title:      "Synced",
		Type:       state.TypeProject,
		Owner:      s.Users["owner"],
		Assignment: uuid.NewString(),
	}}})
	require.Regexp(t, `Egress +none\n`, s.ok("project", "update", "Synced", "--egress", "none"))
	require.Contains(t, s.refused(1, "project", "update", "Synced", "--egress", "open", "--archive"), "upstream")
}

func TestSettingsNetwork(t *testing.T) {
	s := newSite(t)
	s.as("root")
	require.Equal(t, "Default egress   open\nHost protection  on\n", s.ok("settings", "network", "--protect-hosts"))
	s.ok("settings", "network", "--egress", "none")
	require.Equal(t, "Default egress   none\nHost protection  on\n", s.ok("settings", "network"))
	require.Contains(t, s.ok("settings", "network", "--protect-hosts=false"), "off")
	require.Equal(t, "Egress  none (site default)\n", s.ok("project", "egress", "Mice"))
}

func TestProjectEgress_ListsBlockedDestinations(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	s.ok("project", "update", "Mice", "--egress", "none")
	s.Do(&state.EgressBlocked{At: time.Now(), Attempts: []state.BlockedAttempts{{
		Instance:     app,
		Project:      s.Project,
		Node:         managertest.Host,
		Destinations: []egress.Destination{{Host: "2001:db8::1", Protocol: egress.TCP, Port: 5432}},
	}}})
	require.Regexp(t, `\n\[2001:db8::1\]:5432 +tcp +App .* \[2001:db8::1\]:5432\n`, s.ok("project", "egress", "Mice"))
}

func TestEgress_SavesOnlyThePastedDestinations(t *testing.T) {
	s := newSite(t)
	require.Regexp(t, `Egress +a.org:443, b.org\n`,
		s.ok("project", "update", "Mice", "--egress", "https://a.org/?id=7,22", "--egress", "“b.org”"))
	require.Equal(t, "Egress  a.org:443, b.org, c.org:443\n",
		s.ok("project", "egress", "Mice", "--allow", "<https://c.org/?id=7,22>"))
	require.Contains(t, s.refused(1, "project", "egress", "Mice", "--allow", "d.org™"), "contains the character")
	require.Contains(t, s.refused(1, "project", "egress", "Mice", "--allow", "https://d.org,e.org"), "one destination")
	s.as("root")
	require.Regexp(t, `Default egress +a.org:443\n`, s.ok("settings", "network", "--egress", "https://a.org/#1;22"))
}

func TestProjectEgress_SuggestsNothingThatNoPolicyOpens(t *testing.T) {
	s := newSite(t)
	neighbor, _ := s.Read(s.Running("Neighbor"))
	s.Do(&state.NodeRegistered{Node: state.Node{ID: uuid.NewString(), Name: "m", Role: state.ManagerNode,
		Address: "Manager.example:7000"}})
	s.as("root")
	var project client.Project
	created := s.ok("project", "create", "Rats", "--egress", "none", "--json")
	require.NoError(t, json.Unmarshal([]byte(created), &project))
	s.Project = project.UUID
	s.Do(&state.EgressBlocked{At: time.Now(), Attempts: []state.BlockedAttempts{{
		Instance: s.Running("App"),
		Project:  s.Project,
		Node:     managertest.Host,
		Destinations: []egress.Destination{
			{Host: neighbor.Instance.IP, Protocol: egress.TCP, Port: 80},
			{Host: "manager.example", Protocol: egress.DNS},
			{Host: "10.0.0.7", Protocol: egress.TCP, Port: 80},
		},
	}}})
	require.Regexp(t, `\n10.0.0.7:80 .* 10.0.0.7:80\nmanager.example .* -\n`+neighbor.Instance.IP+`:80 .* -\n`,
		s.ok("project", "egress", "Rats"))
}
