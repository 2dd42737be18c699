package ldap

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
)

const (
	attrSID          = "objectSid"
	attrPrimaryGroup = "primaryGroupID"
	attrGID          = "gidNumber"
	// inChain is Active Directory's matching rule for nested groups.
	inChain = "1.2.840.113556.1.4.1941"
	// maxGroups is the maximum number of groups that a search may return.
	maxGroups = 5000
)

// groupsOf returns Person.Groups for an entry.
func (d *Directory) groupsOf(ctx context.Context, m match) ([]string, error) {
	primary, err := d.primaryGroup(ctx, m.Entry)
	if err != nil {
		return nil, err
	}
	var searched []string
	if d.group != nil {
		terms := d.group.expand(map[string]string{wordUser: m.name, wordDN: m.DN})
		if len(primary) == 1 && strings.Contains(d.cfg.GroupFilter, inChain) {
			terms += d.group.expand(map[string]string{wordUser: m.name, wordDN: primary[0]})
		}
		// A custom filter may exclude groups on purpose, so only the default one is extended.
		if gid := m.GetEqualFoldAttributeValue(attrGID); gid != "" && d.cfg.GroupFilter == DefaultGroupFilter {
			terms += "(&(objectClass=posixGroup)" + equals(attrGID, gid) + ")"
		}
		if searched, err = d.groupDNs(ctx, d.cfg.GroupSearchBase, "(|"+terms+")"); err != nil {
			return nil, err
		}
	}
	var groups []string
	for _, g := range slices.Concat(m.GetEqualFoldAttributeValues(attrMemberOf), primary, searched) {
		// Settings name groups by valid DNs, so any other value grants nothing.
		if dn, err := NormalDN(g); err == nil {
			groups = append(groups, dn)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// primaryGroup finds the Active Directory group that memberOf omits, usually Domain Users. Its SID is the user's with
// the last component replaced.
func (d *Directory) primaryGroup(ctx context.Context, e *ldap.Entry) ([]string, error) {
	const ridSize = 4
	sid, domain := e.GetEqualFoldAttributeValue(attrSID), domainComponents(e.DN)
	rid, err := strconv.ParseUint(e.GetEqualFoldAttributeValue(attrPrimaryGroup), 10, 32)
	if err != nil || len(sid) <= ridSize || len(domain) == 0 {
		return nil, nil
	}
	group := binary.LittleEndian.AppendUint32([]byte(sid[:len(sid)-ridSize]), uint32(rid))
	dns, err := d.groupDNs(ctx, "dc="+strings.Join(domain, ",dc="), equals(attrSID, string(group)))
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultInsufficientAccessRights,
		ldap.LDAPResultReferral) {
		return nil, nil // the bind account need not be able to read outside the search base
	}
	return dns, err
}

func (d *Directory) groupDNs(ctx context.Context, base, filter string) (dns []string, err error) {
	entries, err := d.find(ctx, &ldap.SearchRequest{
		BaseDN:     base,
		Scope:      ldap.ScopeWholeSubtree,
		SizeLimit:  maxGroups,
		Filter:     filter,
		Attributes: []string{"1.1"},
	})
	for _, e := range entries {
		dns = append(dns, e.DN)
	}
	return dns, err
}

// NormalDN brings a DN into the one form in which DNs of groups are compared: without insignificant spaces, in lower
// case.
func NormalDN(dn string) (string, error) {
	parsed, err := ldap.ParseDN(dn)
	if err != nil || len(parsed.RDNs) == 0 || !utf8.ValidString(dn) {
		return "", fmt.Errorf("%q is not a valid DN, such as cn=staff,ou=groups,dc=example,dc=org", dn)
	}
	for _, rdn := range parsed.RDNs {
		for _, a := range rdn.Attributes {
			if !utf8.ValidString(a.Value) { // ToLower would map different bytes to the same character
				return "", fmt.Errorf("%q is not valid UTF-8", dn)
			}
			a.Value = strings.ToLower(a.Value)
		}
	}
	return parsed.String(), nil
}
