package firewall

import (
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// dumpAttempts bounds how often a listing is repeated if its objects keep changing.
const dumpAttempts = 10

// link is a network interface as rtnetlink describes it.
type link struct {
	index uint32
	attributes
}

// attributes are netlink attributes by type.
type attributes map[uint16][]byte

func (a attributes) text(kind uint16) string { return unix.ByteSliceToString(a[kind]) }

func (a attributes) nested(kind uint16) attributes { return parseAttributes(a[kind]) }

func (a attributes) number(kind uint16) uint32 {
	if len(a[kind]) != 4 {
		return 0
	}
	return binary.NativeEndian.Uint32(a[kind])
}

func (a attributes) only(kinds ...uint16) attributes {
	kept := maps.Clone(a)
	maps.DeleteFunc(kept, func(kind uint16, _ []byte) bool { return !slices.Contains(kinds, kind) })
	return kept
}

func (a attributes) encode() []byte {
	var list []netlink.Attribute
	for kind, data := range a {
		list = append(list, netlink.Attribute{Type: kind, Data: data})
	}
	encoded, _ := netlink.MarshalAttributes(list) // fails only for an explicit length
	return encoded
}

// parseAttributes returns no attributes for malformed input.
func parseAttributes(raw []byte) attributes {
	all := make(attributes)
	list, _ := netlink.UnmarshalAttributes(raw)
	for _, a := range list {
		all[a.Type&^netlink.Nested] = a.Data
	}
	return all
}

// interrupted reports whether a listing may be incomplete, because its objects have changed meanwhile.
func interrupted(m netlink.Message) bool { return m.Header.Flags&netlink.DumpInterrupted != 0 }

func allLinks() ([]link, error) {
	for attempt := 1; ; attempt++ {
		messages, err := request(unix.RTM_GETLINK, netlink.Dump, 0, netlink.NewAttributeEncoder())
		if attempt == dumpAttempts || !slices.ContainsFunc(messages, interrupted) {
			return parseLinks(messages), err
		}
	}
}

// getLink returns the interface that the index or the attributes select.
func getLink(index uint32, selector *netlink.AttributeEncoder) (link, error) {
	messages, err := request(unix.RTM_GETLINK, 0, index, selector)
	if links := parseLinks(messages); len(links) > 0 {
		return links[0], nil
	}
	if err == nil {
		err = errors.New("the kernel's response is malformed")
	}
	return link{}, err
}

func parseLinks(messages []netlink.Message) (links []link) {
	for _, m := range messages {
		if m.Header.Type == unix.RTM_NEWLINK && len(m.Data) >= unix.SizeofIfInfomsg {
			links = append(links,
				link{binary.NativeEndian.Uint32(m.Data[4:]), parseAttributes(m.Data[unix.SizeofIfInfomsg:])})
		}
	}
	return links
}

// request sends a message about the interface with an index, or about any if it is 0.
func request(kind netlink.HeaderType, flags netlink.HeaderFlags, index uint32,
	attributes *netlink.AttributeEncoder) ([]netlink.Message, error) {
	encoded, err := attributes.Encode()
	if err != nil {
		return nil, err
	}
	data := append(make([]byte, unix.SizeofIfInfomsg), encoded...)
	binary.NativeEndian.PutUint32(data[4:], index)
	return routeRequest(kind, flags, data)
}

func routeRequest(kind netlink.HeaderType, flags netlink.HeaderFlags, data []byte) ([]netlink.Message, error) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(callTimeout)); err != nil {
		return nil, err
	}
	messages, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: kind, Flags: netlink.Request | flags},
		Data:   data,
	})
	if errors.Is(err, os.ErrPermission) {
		return nil, ErrNotAllowed
	}
	return messages, err
}

// netfilterHeader is the size of struct nfgenmsg.
const netfilterHeader = 4

func dialNetfilter() (*netlink.Conn, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, err
	}
	if err := conn.SetDeadline(time.Now().Add(callTimeout)); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func netfilterRequest(conn *netlink.Conn, kind netlink.HeaderType, flags netlink.HeaderFlags, family byte,
	resource uint16, attributes *netlink.AttributeEncoder) ([]netlink.Message, error) {
	encoded, err := attributes.Encode()
	if err != nil {
		return nil, err
	}
	header := binary.BigEndian.AppendUint16([]byte{family, unix.NFNETLINK_V0}, resource)
	return conn.Execute(netlink.Message{
		Header: netlink.Header{Type: kind, Flags: netlink.Request | flags},
		Data:   append(header, encoded...),
	})
}

// nftMessage returns a request about an nftables table or something in it.
func nftMessage(kind netlink.HeaderType, table nftables.Table, a attributes) netlink.Message {
	flags := netlink.Request
	switch kind {
	case unix.NFT_MSG_NEWRULE:
		flags |= netlink.Create | netlink.Append
	case unix.NFT_MSG_NEWTABLE, unix.NFT_MSG_NEWCHAIN, unix.NFT_MSG_NEWSET, unix.NFT_MSG_NEWSETELEM:
		flags |= netlink.Create
	}
	a[tableAttribute] = text(table.Name)
	return netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | kind, Flags: flags},
		Data:   append([]byte{byte(table.Family), unix.NFNETLINK_V0, 0, 0}, a.encode()...),
	}
}

// nftRequest reads objects of an nftables table.
func nftRequest(conn *netlink.Conn, kind netlink.HeaderType, flags netlink.HeaderFlags, table nftables.Table,
	selector attributes) (objects []attributes, _ error) {
	request := nftMessage(kind, table, selector)
	request.Header.Flags |= flags
	messages, err := conn.Execute(request)
	for attempt := 1; attempt < dumpAttempts && slices.ContainsFunc(messages, interrupted); attempt++ {
		messages, err = conn.Execute(request)
	}
	for _, m := range messages {
		if len(m.Data) >= netfilterHeader {
			objects = append(objects, parseAttributes(m.Data[netfilterHeader:]))
		}
	}
	return objects, err
}

// listRules returns no rules for a missing chain. The library's GetRules fails on expressions that it cannot read.
func listRules(conn *netlink.Conn, table nftables.Table, chain string) ([]attributes, error) {
	rules, err := nftRequest(conn, unix.NFT_MSG_GETRULE, netlink.Dump, table,
		attributes{unix.NFTA_RULE_CHAIN: text(chain)})
	return rules, ignore(err, unix.ENOENT)
}
