package firewall

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"

	"kiosc/cluster/msg"
)

const (
	iptables, ip6tables = "iptables", "ip6tables"
	mangle              = "mangle"
	// callTimeout bounds one call of iptables, lockWait how long it waits for others that change rules, in seconds.
	callTimeout = 20 * time.Second
	lockWait    = "5"
)

// The reasons why a host cannot have rules.
var (
	ErrNotAllowed = msg.Error("the agent has no permission to change firewall rules; run it as root or with " +
		"CAP_NET_ADMIN")
	ErrMissing     = msg.Error("iptables is not installed")
	ErrMissingIPv6 = msg.Error("ip6tables is not installed")
)

// layout describes the chains of a ruleset. Chains are given by the suffix after the node's prefix.
type layout struct {
	chains    []string    // the first one names every bridge
	jumps     [][2]string // from a built-in chain to one of chains
	direction string      // -i for packets from Docker's bridges, -o for packets to them
}

// ruleset is a group of one node's chains that are replaced together.
type ruleset struct {
	layout
	command  string // iptables or ip6tables
	prefix   string
	copies   *copies
	pruned   bool // the abandoned chains of other nodes were removed
	absent   bool // the chains are known not to exist
	count    int  // of the last commit's rules and jumps; 0 if there are none, or if it is unknown
	restored bool // see Firewall.Restored
	// written has the last commit's rules, and listed has them as iptables printed them afterwards, which is in another
	// form. Both are empty if that is unknown.
	written string
	listed  []string
}

// replace fills the chains with the rules that write prints, or removes the chains if write is nil. The first call
// also removes the chains of other nodes whose networks are gone. Each call reads the kernel's rules, but only a
// difference is committed, which takes several times as long.
func (r *ruleset) replace(ctx context.Context, write func(w io.Writer, prefix string)) error {
	if write == nil && r.absent {
		return nil
	}
	r.absent = false
	now, err := r.list(ctx)
	if err != nil {
		return err
	}
	if !r.pruned {
		for _, prefix := range r.abandoned(now) {
			_ = r.commit(ctx, r.removal(now, prefix)) // another node may just have done it
		}
		r.pruned = true
	}
	if write == nil {
		r.copies.remove(r.copyTable())
		err := r.commit(ctx, r.removal(now, r.prefix))
		r.absent, r.count, r.written, r.listed = err == nil, 0, "", nil
		return err
	}
	var rules strings.Builder
	write(&rules, r.prefix)
	own := r.ownIn(now)
	if rules.String() == r.written && slices.Equal(own, r.listed) {
		if r.copies.due(r.copyTable()) {
			r.copy()
		}
		return nil
	}
	damaged := r.count > 0 && len(own) != r.count
	r.written, r.listed = "", nil
	var change strings.Builder
	for _, suffix := range r.chains {
		fmt.Fprintf(&change, ":%s%s - [0:0]\n", r.prefix, suffix) // creates or flushes the chain
	}
	for _, jump := range r.jumpRules(r.prefix) {
		if i := slices.Index(own, jump); i < 0 {
			fmt.Fprintf(&change, "-I %s\n", jump)
		} else if slices.Contains(own[i+1:], jump) { // from a restore of saved rules; it would keep the copy outdated
			fmt.Fprintf(&change, "%s-I %s\n", deleteJumps(now, jump), jump)
		}
	}
	if err := r.commit(ctx, change.String()+rules.String()); err != nil {
		if !damaged {
			r.count = 0 // an interrupted commit may have taken effect
		}
		return err
	}
	r.count = strings.Count(rules.String(), "\n") + len(r.jumps)
	r.restored = r.restored || damaged
	r.copy()
	if now, err := r.list(ctx); err == nil && len(r.ownIn(now)) == r.count {
		r.written, r.listed = rules.String(), r.ownIn(now)
	}
	return nil
}

func (r *ruleset) copyTable() nftables.Table {
	table := nftables.Table{Family: nftables.TableFamilyIPv4, Name: copyPrefix + r.prefix + r.chains[0]}
	if r.command == ip6tables {
		table.Family = nftables.TableFamilyIPv6
	}
	return table
}

// copy finds nothing to copy if iptables is the legacy variant, whose rules "flush ruleset" does not remove.
func (r *ruleset) copy() {
	to := r.copyTable()
	from := &original{table: nftables.Table{Family: to.Family, Name: mangle}, rules: r.count}
	for _, suffix := range r.chains {
		from.chains = append(from.chains, r.prefix+suffix)
	}
	for _, jump := range r.jumps {
		from.shared = append(from.shared, jump[0])
	}
	r.copies.write(to, from)
}

// list returns the lines of the table.
func (r *ruleset) list(ctx context.Context) ([]string, error) {
	out, err := r.run(ctx, "", "", "-t", mangle, "-S")
	return strings.Split(out, "\n"), err
}

// ownIn returns the rules of a listing that are in the ruleset's chains or jump to them.
func (r *ruleset) ownIn(now []string) (own []string) {
	jumps := r.jumpRules(r.prefix)
	for _, line := range now {
		rule, isRule := strings.CutPrefix(line, "-A ")
		chain, _, _ := strings.Cut(rule, " ")
		suffix, ours := strings.CutPrefix(chain, r.prefix)
		if isRule && (ours && slices.Contains(r.chains, suffix) || slices.Contains(jumps, rule)) {
			own = append(own, rule)
		}
	}
	return own
}

// jumpRules returns the jumps as iptables lists them. They match only bridges that Docker has named.
func (l layout) jumpRules(prefix string) (rules []string) {
	for _, jump := range l.jumps {
		rules = append(rules, fmt.Sprintf("%s %s br-+ -j %s%s", jump[0], l.direction, prefix, jump[1]))
	}
	return rules
}

// removal returns the commands that remove a node's chains from the table now.
func (l layout) removal(now []string, prefix string) string {
	var change strings.Builder
	for _, jump := range l.jumpRules(prefix) {
		change.WriteString(deleteJumps(now, jump))
	}
	for _, do := range []string{"F", "X"} {
		for _, suffix := range l.chains {
			if slices.Contains(now, "-N "+prefix+suffix) {
				fmt.Fprintf(&change, "-%s %s%s\n", do, prefix, suffix)
			}
		}
	}
	return change.String()
}

// deleteJumps returns the commands that delete each occurrence of a jump from the table now.
func deleteJumps(now []string, jump string) (commands string) {
	for _, line := range now {
		if line == "-A "+jump {
			commands += "-D " + jump + "\n"
		}
	}
	return commands
}

// abandoned lists the prefixes of other nodes whose bridges are all gone.
func (r *ruleset) abandoned(now []string) (prefixes []string) {
	keep := map[string]bool{r.prefix: true}
	for _, line := range now {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		prefix, ok := strings.CutSuffix(words[1], r.chains[0])
		if !ok || !strings.HasPrefix(prefix, common) {
			continue
		}
		if words[0] == "-N" {
			prefixes = append(prefixes, prefix)
		} else if i := slices.Index(words, r.direction); i >= 0 && i+1 < len(words) {
			if _, err := net.InterfaceByName(words[i+1]); err == nil {
				keep[prefix] = true
			}
		}
	}
	return slices.DeleteFunc(prefixes, func(p string) bool { return keep[p] })
}

// commit makes all changes or none.
func (r *ruleset) commit(ctx context.Context, change string) error {
	if change == "" {
		return nil
	}
	_, err := r.run(ctx, "-restore", "*mangle\n"+change+"COMMIT\n", "--noflush")
	return err
}

// run runs the ruleset's command with a suffix such as -restore.
func (r *ruleset) run(ctx context.Context, suffix, stdin string, args ...string) (string, error) {
	name := r.command + suffix
	path, found := lookPath(name)
	switch {
	case !found && r.command == ip6tables:
		return "", ErrMissingIPv6
	case !found:
		return "", ErrMissing
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var out, problem bytes.Buffer
	cmd := exec.CommandContext(ctx, path, append([]string{"-w", lockWait}, args...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &problem
	if err := cmd.Run(); err != nil {
		text := problem.String()
		if strings.Contains(text, "Permission denied") || strings.Contains(text, "Operation not permitted") {
			return "", ErrNotAllowed
		}
		line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
		return "", fmt.Errorf("%s failed: %w (%s)", name, err, line)
	}
	return out.String(), nil
}

// lookPath also searches the directories that are not in the PATH of ordinary users.
func lookPath(name string) (path string, found bool) {
	for _, dir := range []string{"", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			return path, true
		}
	}
	return "", false
}
