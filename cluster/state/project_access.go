package state

import (
	"net/netip"
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

// MaxAllowed is how many addresses and prefixes a project's list may have.
const MaxAllowed = 100

// ProjectAccess keeps people out of a project whatever their role is there. It stands for SODAR's settings
// project_access_block, ip_restrict and ip_allow_list. The zero value keeps nobody out.
type ProjectAccess struct {
	// Blocked keeps out all but superusers.
	Blocked bool `cbor:",omitempty"`
	// Restricted keeps out all but superusers, owners and delegates whose address isn't in AllowList.
	Restricted bool `cbor:",omitempty"`
	// AllowList has addresses and prefixes, such as 10.1.2.3 and 2001:db8::/32.
	AllowList []string `cbor:",omitempty"`
}

// Equal reports whether the two are the same. A missing one is the zero value.
func (a *ProjectAccess) Equal(other *ProjectAccess) bool {
	x, y := a.orZero(), other.orZero()
	return x.Blocked == y.Blocked && x.Restricted == y.Restricted && slices.Equal(x.AllowList, y.AllowList)
}

func (a *ProjectAccess) orZero() ProjectAccess {
	if a == nil {
		return ProjectAccess{}
	}
	return *a
}

// orNil is how a project keeps it: the zero value isn't there.
func (a *ProjectAccess) orNil() *ProjectAccess {
	if a.Equal(nil) {
		return nil
	}
	return a
}

// Allows reports whether an address is in the list. An invalid one never is.
func (a *ProjectAccess) Allows(address netip.Addr) bool {
	address = address.Unmap().WithZone("")
	return address.IsValid() && slices.ContainsFunc(a.AllowList, func(text string) bool {
		prefix, ok := parseAllowed(text)
		return ok && prefix.Contains(address)
	})
}

func parseAllowed(text string) (netip.Prefix, bool) {
	if address, err := netip.ParseAddr(text); err == nil {
		address = address.Unmap()
		return netip.PrefixFrom(address, address.BitLen()), address.Zone() == ""
	}
	prefix, err := netip.ParsePrefix(text)
	return prefix, err == nil
}

func (a *ProjectAccess) validate(f validate.Result) {
	if a == nil {
		return
	}
	if len(a.AllowList) > MaxAllowed {
		f.Add("ip_allow_list", msg.New("Enter at most %d IP addresses and networks.", MaxAllowed))
		return
	}
	for _, text := range a.AllowList {
		if _, ok := parseAllowed(text); !ok {
			f.Add("ip_allow_list", "Enter IP addresses and networks such as 10.1.2.3 or 10.1.0.0/16.")
			return
		}
	}
}
