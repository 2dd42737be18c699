package ldap

import (
	"slices"
	"strconv"
	"strings"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"
)

const (
	// accountDisable is the bit of Active Directory's userAccountControl for a disabled account.
	accountDisable = 2
	// Active Directory counts time in units of 100 ns since 1601.
	ticksPerSecond    = 10_000_000
	secondsBefore1970 = 11_644_473_600
	secondsPerDay     = 24 * 60 * 60
)

// disabling reports for each attribute whether its value marks the account as disabled or expired. Expiry times of zero
// or less mean "never".
var disabling = map[string]func(string) bool{
	"userAccountControl": func(v string) bool {
		bits, err := strconv.ParseInt(v, 10, 64)
		return err == nil && bits&accountDisable != 0
	},
	"nsAccountLock": func(v string) bool { return strings.EqualFold(v, "true") }, // 389 Directory Server
	"loginDisabled": func(v string) bool { return strings.EqualFold(v, "true") }, // eDirectory
	// In OpenLDAP's password policy, this time is a permanent lock.
	"pwdAccountLockedTime": func(v string) bool { return v == "000001010000Z" },
	"accountExpires": func(v string) bool {
		ticks, err := strconv.ParseInt(v, 10, 64)
		return err == nil && ticks > 0 && ticks/ticksPerSecond-secondsBefore1970 <= time.Now().Unix()
	},
	"shadowExpire": func(v string) bool {
		day, err := strconv.ParseInt(v, 10, 64)
		return err == nil && day > 0 && day <= time.Now().Unix()/secondsPerDay
	},
	"krbPrincipalExpiration": func(v string) bool {
		at, err := ber.ParseGeneralizedTime([]byte(v))
		return err == nil && at.Unix() > 0 && !at.After(time.Now())
	},
}

func disabled(e *ldap.Entry) bool {
	for name, says := range disabling {
		if slices.ContainsFunc(e.GetEqualFoldAttributeValues(name), says) {
			return true
		}
	}
	return false
}
