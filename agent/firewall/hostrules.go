package firewall

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
)

// dockerTable has the rules of Docker's nftables backend.
const dockerTable = "docker-bridges"

// HasDockerRules reports whether Docker's chains exist, and its masquerading of a bridge.
func HasDockerRules(ctx context.Context, bridge string) (bool, error) {
	if hasTable(dockerTable) {
		return true, nil
	}
	nat, err := listIptables(ctx, "nat")
	if err != nil {
		return false, err
	}
	filter, err := listIptables(ctx, "filter")
	if err != nil {
		return false, err
	}
	masquerades := slices.ContainsFunc(nat, func(line string) bool {
		return strings.HasPrefix(line, "-A POSTROUTING ") && strings.Contains(line, " ! -o "+bridge+" ")
	})
	if masquerades && slices.Contains(nat, "-N DOCKER") && slices.Contains(filter, "-N DOCKER") {
		return true, nil
	}
	// An agent in a container has its own iptables, which does not list the rules of the host's legacy iptables.
	legacy, _ := os.ReadFile("/proc/net/ip_tables_names")
	if !slices.Contains(strings.Fields(string(legacy)), "nat") {
		return false, nil
	}
	version, err := (&ruleset{command: iptables}).run(ctx, "", "", "--version")
	return strings.Contains(version, "nf_tables"), err
}

func listIptables(ctx context.Context, table string) ([]string, error) {
	out, err := (&ruleset{command: iptables}).run(ctx, "", "", "-t", table, "-S")
	return strings.Split(out, "\n"), err
}

func hasTable(name string) bool {
	tables, _ := nft().ListTables() // a kernel without nftables has none
	return slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == name })
}

// AllowCommands returns the shell commands that open ports for a range of addresses in the host's active firewall.
// permanent is false if their effect ends with a reboot.
func AllowCommands(ctx context.Context, from netip.Prefix, ports []HostPort) (commands string, permanent bool) {
	each := func(format string) string {
		var list []string
		for _, p := range ports {
			list = append(list, fmt.Sprintf(format, from, p.Protocol, p.Number))
		}
		return strings.Join(list, " && ")
	}
	filter, _ := listIptables(ctx, "filter") // without it, the commands are those for nft or iptables
	switch {
	case hasTable("firewalld"), slices.Contains(filter, "-N INPUT_ZONES"):
		return each("firewall-cmd --permanent --zone=docker --add-port=%[3]d/%[2]s") + " && firewall-cmd --reload", true
	case slices.ContainsFunc(filter, func(line string) bool { return strings.HasPrefix(line, "-A ufw-before-input ") }):
		return each("ufw allow from %[1]s to any port %[3]d proto %[2]s"), true
	}
	if c := inputChain(); c != nil && !slices.Contains(filter, "-P INPUT DROP") {
		family := map[nftables.TableFamily]string{nftables.TableFamilyINet: "inet", nftables.TableFamilyIPv4: "ip"}
		chain := strings.ReplaceAll(family[c.Table.Family]+" "+c.Table.Name+" "+c.Name, "%", "%%")
		return each("nft insert rule " + chain + " ip saddr %s %s dport %d accept"), false
	}
	return each("iptables -I INPUT -s %s -p %s --dport %d -j ACCEPT"), false
}

// inputChain returns the chain outside iptables that most likely drops packets to the host, or nil.
func inputChain() (found *nftables.Chain) {
	chains, _ := nft().ListChains()
	for _, c := range chains {
		if c.Hooknum == nil || *c.Hooknum != *nftables.ChainHookInput || c.Type != nftables.ChainTypeFilter ||
			c.Table.Family != nftables.TableFamilyINet && c.Table.Family != nftables.TableFamilyIPv4 ||
			c.Table.Family == nftables.TableFamilyIPv4 && c.Name == "INPUT" ||
			strings.HasPrefix(c.Table.Name, tablePrefix) {
			continue
		}
		if c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop {
			return c
		}
		if rules, _ := countRules(c.Table, c.Name); rules > 0 && found == nil {
			found = c
		}
	}
	return found
}
