package firewall

import (
	"encoding/binary"
	"errors"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// dumpAttempts bounds how often the interfaces are listed if they keep changing.
const dumpAttempts = 10

var native = binary.NativeEndian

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
	return native.Uint32(a[kind])
}

func parseAttributes(raw []byte) attributes {
	all := make(attributes)
	for len(raw) >= unix.SizeofRtAttr {
		size := int(native.Uint16(raw))
		if size < unix.SizeofRtAttr || size > len(raw) {
			break
		}
		all[native.Uint16(raw[2:])&^unix.NLA_F_NESTED] = raw[unix.SizeofRtAttr:size]
		raw = raw[min(size+padding(size), len(raw)):]
	}
	return all
}

// attribute encodes an attribute whose value is the concatenation of parts.
func attribute(kind uint16, parts ...[]byte) []byte {
	value := slices.Concat(parts...)
	header := native.AppendUint16(native.AppendUint16(nil, uint16(unix.SizeofRtAttr+len(value))), kind)
	return slices.Concat(header, value, make([]byte, padding(len(value))))
}

func padding(size int) int { return -size & (unix.RTA_ALIGNTO - 1) }

func parseLink(m syscall.NetlinkMessage) (l link, ok bool) {
	if m.Header.Type != unix.RTM_NEWLINK || len(m.Data) < unix.SizeofIfInfomsg {
		return l, false
	}
	return link{native.Uint32(m.Data[4:]), parseAttributes(m.Data[unix.SizeofIfInfomsg:])}, true
}

// allLinks lists the interfaces. The kernel flags a listing during which they changed, because it may lack some.
func allLinks() (links []link, err error) {
	for attempt := 1; ; attempt++ {
		raw, err := syscall.NetlinkRIB(unix.RTM_GETLINK, unix.AF_UNSPEC)
		if err != nil {
			return nil, err
		}
		messages, err := syscall.ParseNetlinkMessage(raw)
		if attempt < dumpAttempts && slices.ContainsFunc(messages, func(m syscall.NetlinkMessage) bool {
			return m.Header.Flags&unix.NLM_F_DUMP_INTR != 0
		}) {
			continue
		}
		for _, m := range messages {
			if l, ok := parseLink(m); ok {
				links = append(links, l)
			}
		}
		return links, err
	}
}

// requestLink reads an interface with RTM_GETLINK, or changes it with RTM_NEWLINK.
func requestLink(kind uint16, index uint32, attributes []byte) (l link, err error) {
	// The kernel responds before the request's system call returns, so the socket never has to block.
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return l, err
	}
	defer unix.Close(fd)
	request := append(make([]byte, unix.SizeofNlMsghdr+unix.SizeofIfInfomsg), attributes...)
	native.PutUint32(request, uint32(len(request)))
	native.PutUint16(request[4:], kind)
	native.PutUint16(request[6:], unix.NLM_F_REQUEST|unix.NLM_F_ACK)
	native.PutUint32(request[unix.SizeofNlMsghdr+4:], index)
	if err := unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return l, err
	}
	response := make([]byte, 16<<10)
	n, err := unix.Read(fd, response)
	if err != nil {
		return l, err
	}
	messages, err := syscall.ParseNetlinkMessage(response[:n])
	if err != nil || len(messages) == 0 || len(messages[0].Data) < 4 {
		return l, errors.New("the kernel's response is malformed")
	}
	if l, ok := parseLink(messages[0]); ok {
		return l, nil
	}
	switch errno := unix.Errno(-int32(native.Uint32(messages[0].Data))); errno {
	case 0:
		return l, nil
	case unix.EPERM, unix.EACCES:
		return l, ErrNotAllowed
	default:
		return l, errno
	}
}
