package engine

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExplainRules_AdvisesARestartOnlyForAMissingChain(t *testing.T) {
	const noMatch = "iptables: No chain/target/match by that name."
	for text, restart := range map[string]bool{
		"-t nat -I DOCKER -i br-1 -j RETURN: " + noMatch:                                      true,
		"-I FORWARD -o br-1 -j DOCKER: Chain 'DOCKER' does not exist":                         true,
		"-I FORWARD -o br-1 -j DOCKER: Couldn't load target `DOCKER'":                         true,
		"RULE_INSERT failed (No such file or directory): rule in chain DOCKER":                true,
		"-t nat -I POSTROUTING -j MASQUERADE: " + noMatch:                                     false,
		"-A DOCKER -j DNAT: DNAT revision 0 not supported, missing kernel module? " + noMatch: false,
		"-I DOCKER -j RETURN: Another app is currently holding the xtables lock.":             false,
	} {
		err := explainRules(errors.New("Failed to Setup IP tables: (iptables failed: iptables --wait " + text))
		require.Equal(t, restart, strings.Contains(err.Error(), "restart docker"), text)
		require.ErrorIs(t, err, ErrHostFault)
	}
}
