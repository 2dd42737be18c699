package checks_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

func TestChecks_ClaimNothingUntrue(t *testing.T) {
	f := newSite(t, 7)
	voter := func(name string) site.NodeStatus {
		return site.NodeStatus{ID: name, Name: name, Role: "manager", Health: "ready", Voter: true}
	}
	f.status.Nodes = append(f.status.Nodes, voter("m2"), voter("m3"))
	codes := []string{"single-manager", "tls-self-signed"}
	require.Subset(t, f.with(client.CheckOK), codes)

	f.status.Nodes[0].Health, f.facts.AwaitsACME = "down", true
	require.Subset(t, f.with(client.CheckUnknown), codes)

	f.status.Nodes = append(f.status.Nodes, voter("m4"), voter("m5"))
	require.Contains(t, f.with(client.CheckOK), "single-manager", "three of five remain")
}
