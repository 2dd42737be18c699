package firewall

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

const (
	copyPrefix = tablePrefix + "copy-"
	// tableOwner is NFT_TABLE_F_OWNER, from Linux 5.12.
	tableOwner = 2
	// tableAttribute names the table in the messages about tables, chains, rules, sets and their elements.
	tableAttribute = 1
	// retryPause spaces out the attempts at a missing copy, because a failure can itself cause the next check.
	retryPause = 10 * time.Second
)

var (
	errIncomplete = errors.New("the rules are not in nftables")
	// errOutdated means that a copy is in force, but the last change did not reach it.
	errOutdated = errors.New("the rules were damaged while they were copied")
)

// copies keeps a second copy of the agent's rules in nftables tables that belong to a socket. No other program can
// change such a table, and "flush ruleset" skips it. The kernel deletes it with the socket, so the originals are needed
// for the time without an agent. A packet must pass both, so a copy that cannot be updated is deleted.
type copies struct {
	mu   sync.Mutex
	conn *netlink.Conn
	// state has nil for each table that is up to date, and otherwise the reason.
	state map[nftables.Table]error
	// retried has the time of the last retry of each missing copy.
	retried map[nftables.Table]time.Time
}

// original selects the rules to copy.
type original struct {
	table nftables.Table
	// chains are copied with all their rules. Of the shared ones, only the jumps to chains are copied.
	chains, shared []string
	rules          int // expected in total
	sets           map[string][]nftables.SetElement
}

// write replaces a copy in one transaction. If the original was damaged meanwhile, the previous copy stays until the
// repair. There is no error, because the original is in force either way; see Firewall.Unguarded.
func (c *copies) write(to nftables.Table, from *original) {
	content, err := from.read(to)
	c.mu.Lock()
	defer c.mu.Unlock()
	if before, known := c.state[to]; err == errIncomplete && known && (before == nil || before == errOutdated) {
		c.state[to] = errOutdated
		return
	}
	if err == nil {
		create := nftMessage(unix.NFT_MSG_NEWTABLE, to, attributes{unix.NFTA_TABLE_FLAGS: bigEndian(tableOwner)})
		err = c.commit(slices.Concat(deletion(to), []netlink.Message{create}, content))
	}
	c.note(to, err)
}

// add adds elements to the sets of a copy.
func (c *copies) add(to nftables.Table, sets map[string][]nftables.SetElement) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err, known := c.state[to]; known && err == nil {
		c.note(to, c.commit(elementMessages(to, sets)))
	}
}

func (c *copies) note(table nftables.Table, err error) {
	if err != nil && err != errIncomplete {
		_ = c.commit(deletion(table)) // fails if it belongs to another agent of the same Docker Engine
	}
	if c.state == nil {
		c.state = make(map[nftables.Table]error)
	}
	c.state[table] = err
}

func (c *copies) outdated(table nftables.Table) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state[table] == errOutdated
}

// due reports whether to write a copy although its original is unchanged.
func (c *copies) due(table nftables.Table) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	err, known := c.state[table]
	if !known || err == errOutdated {
		return true
	}
	unsupported := errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EINVAL) // the kernel lacks tableOwner
	if err == nil || unsupported || time.Since(c.retried[table]) < retryPause {
		return false
	}
	if c.retried == nil {
		c.retried = make(map[nftables.Table]time.Time)
	}
	c.retried[table] = time.Now()
	return true
}

func (c *copies) remove(table nftables.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.state[table]; known {
		_ = c.commit(deletion(table)) // as in note
		delete(c.state, table)
		delete(c.retried, table)
	}
}

// Unguarded returns why some of the rules have no current copy, or nil.
func (g *Firewall) Unguarded() error {
	g.copies.mu.Lock()
	defer g.copies.mu.Unlock()
	for _, err := range g.copies.state {
		if err != nil {
			return err
		}
	}
	return nil
}

// Release deletes the copies, as the exit of the process would. The rules themselves stay.
func (g *Firewall) Release() {
	g.copies.mu.Lock()
	defer g.copies.mu.Unlock()
	if g.copies.conn != nil {
		g.copies.conn.Close()
	}
	g.copies.conn, g.copies.state, g.copies.retried = nil, nil, nil
}

// commit sends one transaction. The kernel has queued all responses when the write returns: errors, if any, and then
// the acknowledgment of a request that follows the transaction.
func (c *copies) commit(changes []netlink.Message) (err error) {
	if c.conn == nil {
		if c.conn, err = dialNetfilter(); err != nil {
			return err
		}
		// The defaults suffice for all but the largest policies.
		_, _ = c.conn.SetReadBuffer(socketBuffer), c.conn.SetWriteBuffer(socketBuffer)
	}
	if err := c.conn.SetDeadline(time.Now().Add(callTimeout)); err != nil {
		return err
	}
	mark := func(kind netlink.HeaderType) []netlink.Message {
		return []netlink.Message{{
			Header: netlink.Header{Type: kind, Flags: netlink.Request},
			Data:   []byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, unix.NFNL_SUBSYS_NFTABLES},
		}}
	}
	batch := slices.Concat(mark(unix.NFNL_MSG_BATCH_BEGIN), changes, mark(unix.NFNL_MSG_BATCH_END))
	if _, err := c.conn.SendMessages(batch); err != nil {
		return err
	}
	last := netlink.Header{Type: netlink.Noop, Flags: netlink.Request | netlink.Acknowledge}
	if _, err := c.conn.Send(netlink.Message{Header: last}); err != nil {
		return err
	}
	for {
		_, failure := c.conn.Receive()
		var errno unix.Errno // not for a timeout
		if err = cmp.Or(err, failure); failure == nil || !errors.As(failure, &errno) {
			return err
		}
	}
}

// read returns the messages that create the original's content in another table. The kernel's own encoding of the
// rules is reused, so there is no second definition that could differ.
func (o *original) read(to nftables.Table) (content []netlink.Message, _ error) {
	conn, err := dialNetfilter()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for name := range o.sets {
		content = append(content, nftMessage(unix.NFT_MSG_NEWSET, to, attributes{
			unix.NFTA_SET_NAME:     text(name),
			unix.NFTA_SET_KEY_TYPE: bigEndian(nftables.TypeIPAddr.GetNFTMagic()),
			unix.NFTA_SET_KEY_LEN:  bigEndian(nftables.TypeIPAddr.Bytes),
			unix.NFTA_SET_ID:       bigEndian(uint32(len(content) + 1)),
		}))
	}
	content = append(content, elementMessages(to, o.sets)...)
	var rules []netlink.Message
	for _, name := range slices.Concat(o.chains, o.shared) {
		chain, err := nftRequest(conn, unix.NFT_MSG_GETCHAIN, 0, o.table, attributes{unix.NFTA_CHAIN_NAME: text(name)})
		if err != nil || len(chain) != 1 {
			return nil, cmp.Or(ignore(err, unix.ENOENT), errIncomplete)
		}
		content = append(content, nftMessage(unix.NFT_MSG_NEWCHAIN, to,
			chain[0].only(unix.NFTA_CHAIN_NAME, unix.NFTA_CHAIN_HOOK, unix.NFTA_CHAIN_TYPE)))
		list, err := listRules(conn, o.table, name)
		if err != nil {
			return nil, err
		}
		for _, r := range list {
			jumps := func(chain string) bool { return bytes.Contains(r[unix.NFTA_RULE_EXPRESSIONS], text(chain)) }
			if slices.Contains(o.chains, name) || slices.ContainsFunc(o.chains, jumps) {
				rules = append(rules, nftMessage(unix.NFT_MSG_NEWRULE, to, copyRule(r)))
			}
		}
	}
	if len(rules) != o.rules {
		return nil, errIncomplete
	}
	return append(content, rules...), nil
}

// matchProtocols are the protocols that matches of iptables require in a new rule. The kernel does not list them.
var matchProtocols = map[string]uint32{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP, "icmp6": unix.IPPROTO_ICMPV6}

func copyRule(r attributes) attributes {
	copied := r.only(unix.NFTA_RULE_CHAIN, unix.NFTA_RULE_EXPRESSIONS)
	list, _ := netlink.UnmarshalAttributes(r[unix.NFTA_RULE_EXPRESSIONS])
	for _, element := range list {
		e := parseAttributes(element.Data)
		protocol := matchProtocols[e.nested(unix.NFTA_EXPR_DATA).text(unix.NFTA_MATCH_NAME)]
		if e.text(unix.NFTA_EXPR_NAME) == "match" && protocol != 0 {
			copied[unix.NFTA_RULE_COMPAT] = attributes{
				unix.NFTA_RULE_COMPAT_PROTO: bigEndian(protocol),
				unix.NFTA_RULE_COMPAT_FLAGS: bigEndian(0),
			}.encode()
		}
	}
	return copied
}

func elementMessages(table nftables.Table, sets map[string][]nftables.SetElement) (messages []netlink.Message) {
	for name, elements := range sets {
		var list []byte
		for _, e := range elements {
			key := attributes{unix.NFTA_SET_ELEM_KEY: attributes{unix.NFTA_DATA_VALUE: e.Key}.encode()}
			list = append(list, attributes{unix.NFTA_LIST_ELEM: key.encode()}.encode()...)
		}
		if len(list) > 0 {
			messages = append(messages, nftMessage(unix.NFT_MSG_NEWSETELEM, table,
				attributes{unix.NFTA_SET_ELEM_LIST_SET: text(name), unix.NFTA_SET_ELEM_LIST_ELEMENTS: list}))
		}
	}
	return messages
}

// deletion succeeds whether or not the table exists.
func deletion(table nftables.Table) []netlink.Message {
	return []netlink.Message{
		nftMessage(unix.NFT_MSG_NEWTABLE, table, attributes{}),
		nftMessage(unix.NFT_MSG_DELTABLE, table, attributes{}),
	}
}

func bigEndian(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }

func text(s string) []byte { return []byte(s + "\x00") }
