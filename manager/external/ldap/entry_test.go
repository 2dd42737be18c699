//go:build e2e

package ldap_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	kioscldap "kiosc/manager/external/ldap"
)

func TestFind_Expiry(t *testing.T) {
	s := testbed.StartSlapd(t, "acme")
	dn, d, now := s.AddPerson("eva", "eva", nil), open(t, configFor(s)), time.Now().UTC()
	epoch := time.Date(1601, 1, 1, 0, 0, 0, 0, time.UTC)
	ticks := func(d time.Duration) string { return fmt.Sprint((now.Add(d).Unix() - epoch.Unix()) * 1e7) }
	stamp := func(d time.Duration) string { return now.Add(d).Format("20060102150405Z") }
	today := now.Unix() / 86400
	for attribute, values := range map[string]map[string]bool{
		"accountExpires": {"0": false, "9223372036854775807": false, ticks(time.Hour): false, ticks(0): true},
		"shadowExpire":   {"-1": false, "0": false, fmt.Sprint(today + 2): false, fmt.Sprint(today): true, "1": true},
		"krbPrincipalExpiration": {"19700101000000Z": false, stamp(time.Hour): false, stamp(0): true,
			"202001010000+0100": true},
	} {
		for value, expired := range values {
			s.Set(dn, attribute, value)
			p, err := d.find("eva@ACME")
			require.NoError(t, err)
			require.Equal(t, expired, p.Disabled, "%s=%s", attribute, value)
			_, err = d.login("eva@ACME", "eva")
			require.Equal(t, expired, err != nil, "%s=%s", attribute, value)
		}
		s.Set(dn, attribute)
	}
}

func TestFindByID_BinaryIDs(t *testing.T) {
	s := testbed.StartSlapd(t, "acme")
	dn, cfg := s.AddPerson("eva", "eva", nil), configFor(s)
	for _, c := range []struct{ setting, attribute, value, id string }{
		{"", "objectGUID", "\x00*()\\\xff\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f",
			"29282a00-ff5c-0706-0809-0a0b0c0d0e0f"},
		{"objectSid", "objectSid", "\xf6\x00@ *", "%F6%00%40+%2A"},
		{"objectSid", "objectSid", "\xfc\x00@ *", "%FC%00%40+%2A"},
	} {
		cfg.IDAttribute = c.setting
		d := open(t, cfg)
		_, err := d.FindByID(t.Context(), c.id+"@ACME")
		require.ErrorIs(t, err, kioscldap.ErrNoSuchUser)
		s.Set(dn, c.attribute, c.value)
		p, err := d.FindByID(t.Context(), c.id+"@ACME")
		require.NoError(t, err)
		require.Equal(t, []string{"eva@ACME", c.id + "@ACME"}, []string{p.Account, p.ID})
	}
	for _, values := range [][]string{{strings.Repeat("x", 256)}, {"one", "two"}} {
		s.Set(dn, "objectSid", values...)
		_, err := open(t, cfg).find("eva@ACME")
		require.ErrorIs(t, err, kioscldap.ErrUnclear)
	}
}

func TestFind_PrimaryGroups(t *testing.T) {
	s := testbed.StartSlapd(t, "acme")
	const domainSID = "\x01\x02\x00\x00\x00\x00\x00\x05\x15\x00\x00\x00"
	s.AddPerson("eva", "eva", map[string][]string{"objectSid": {domainSID + "\x50\x04\x00\x00"},
		"primaryGroupID": {"513"}, "gidNumber": {"100"}})
	windows, posix := "cn=domain users,"+s.Groups, "cn=staff,"+s.Groups
	s.Add(windows, map[string][]string{"objectClass": {"organizationalRole", "activeUser"},
		"objectSid": {domainSID + "\x01\x02\x00\x00"}})
	s.Add(posix, map[string][]string{"objectClass": {"posixGroup"}, "gidNumber": {"100"}})
	for _, c := range []struct {
		base, filter string
		want         []string
	}{
		{"", "", []string{windows}},
		{s.Base, "", []string{windows, posix}},
		{s.Base, "(member=%(dn)s)", []string{windows}},
	} {
		cfg := configFor(s)
		cfg.GroupSearchBase, cfg.GroupFilter = c.base, c.filter
		p, err := open(t, cfg).find("eva@ACME")
		require.NoError(t, err)
		require.Equal(t, c.want, p.Groups)
	}
}
