package ldap

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"kiosc/cluster/textfile"
)

// Config is one directory's settings, named as those of the original without their prefix.
type Config struct {
	// Prefix is how the settings are called where one is wrong: AUTH_LDAP_ or AUTH_LDAP2_.
	Prefix string
	// URIs are the servers, ldap:// or ldaps://, tried in this order.
	URIs []string
	// BindDN and BindPassword are for searches; both empty to search as nobody.
	BindDN, BindPassword string
	SearchBase           string
	// UserFilter has %(user)s for the name; empty for (sAMAccountName=%(user)s).
	UserFilter string
	// Domain is empty for people who log in with a plain name.
	Domain string
	// LoginDomains are further domains for DOMAIN\user and user@domain. The default is the DNS domain of SearchBase and
	// its first label.
	LoginDomains []string
	// IDAttribute identifies an entry permanently. The default is objectGUID or entryUUID.
	IDAttribute string
	// Printable is how the domain is shown; empty for Domain.
	Printable string
	StartTLS  bool
	// CAFile is a PEM file with the CAs that may have signed the server's certificate; empty for those of the system.
	CAFile string
	// AllowPlain lets passwords go without TLS to other machines.
	AllowPlain bool
	// GroupSearchBase is below which groups are looked for by GroupFilter; empty for those in memberOf alone.
	// GroupFilter has %(dn)s for the person's DN and %(user)s for the name; empty for the usual kinds of groups.
	GroupSearchBase, GroupFilter string
	// Timeout bounds each step: connecting, and each exchange; 0 for five seconds.
	Timeout time.Duration
}

// What a Config has where it says nothing.
const (
	DefaultUserFilter  = "(sAMAccountName=%(user)s)"
	DefaultGroupFilter = "(|(member=%(dn)s)(uniqueMember=%(dn)s)(memberUid=%(user)s))"
	DefaultTimeout     = 5 * time.Second
)

// configure checks the settings and fills in what follows from them. Its error has a line for each mistake.
func (d *Directory) configure() error {
	c := &d.cfg
	var mistakes []error
	bad := func(name, format string, args ...any) {
		mistakes = append(mistakes, fmt.Errorf(c.Prefix+name+" "+format, args...))
	}
	c.Domain = strings.ToUpper(strings.TrimSpace(c.Domain))
	c.Printable = strings.TrimSpace(c.Printable)
	if c.Printable == "" {
		c.Printable = c.Domain
	}
	if c.UserFilter == "" {
		c.UserFilter = DefaultUserFilter
	}
	if c.GroupFilter == "" {
		c.GroupFilter = DefaultGroupFilter
	}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if strings.ContainsFunc(c.Domain, func(r rune) bool {
		return r == '@' || unicode.IsSpace(r) || unicode.IsControl(r)
	}) {
		bad("USERNAME_DOMAIN", "must be the part of a user name after the @, such as EXAMPLE, without an @ or spaces")
	}
	if (c.BindDN == "") != (c.BindPassword == "") {
		bad("BIND_DN", "and %sBIND_PASSWORD must be set together; unset both to search anonymously", c.Prefix)
	}
	if c.SearchBase == "" {
		bad("USER_SEARCH_BASE", "is required: set it to the base DN of the users, such as ou=people,dc=example,dc=org")
	} else if _, err := NormalDN(c.SearchBase); err != nil {
		bad("USER_SEARCH_BASE", "is not valid: %w", err)
	}
	if c.GroupSearchBase != "" {
		if _, err := NormalDN(c.GroupSearchBase); err != nil {
			bad("GROUP_SEARCH_BASE", "is not valid: %w", err)
		}
		group, err := parseFilter(c.GroupFilter, wordDN, wordUser)
		if err != nil {
			bad("GROUP_FILTER", "%w", err)
		}
		d.group = &group
	}
	var err error
	if d.user, err = parseFilter(c.UserFilter, wordUser); err != nil {
		bad("USER_FILTER", "%w", err)
	}
	if slices.ContainsFunc(d.user.operands, func(o operand) bool { return o.attribute == "" }) {
		bad("USER_FILTER", "must name the attribute that %%(user)s is compared with")
	}
	d.configureIdentity(bad)
	d.configureServers(bad)
	return errors.Join(mistakes...)
}

var attributeName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]*$`)

func (d *Directory) configureIdentity(bad func(name, format string, args ...any)) {
	c := &d.cfg
	if c.IDAttribute != "" && !attributeName.MatchString(c.IDAttribute) {
		bad("ID_ATTRIBUTE", "must be the name of one attribute, such as nsUniqueId")
	}
	domains := strings.Join(c.LoginDomains, " ")
	if strings.ContainsAny(domains, `@\,`) {
		bad("LOGIN_DOMAINS", "must be domains separated by spaces, such as EXAMPLE example.org")
	}
	if labels := domainComponents(c.SearchBase); domains == "" && len(labels) > 0 {
		domains = labels[0] + " " + strings.Join(labels, ".")
	}
	c.LoginDomains = strings.Fields(strings.ToLower(domains))
}

func (d *Directory) configureServers(bad func(name, format string, args ...any)) {
	c := d.cfg
	if len(c.URIs) == 0 {
		bad("SERVER_URI", "is required: set it to the URL of the directory, such as ldaps://ldap.example.org")
	}
	cas, err := loadCAs(c.CAFile)
	if err != nil {
		bad("CA_CERT_FILE", "%w", err)
	}
	d.servers = servers{timeout: c.Timeout, good: new(atomic.Int32)}
	for _, uri := range c.URIs {
		u, err := url.Parse(uri)
		if err != nil || u.Hostname() == "" || u.Scheme != "ldap" && u.Scheme != "ldaps" || u.User != nil ||
			strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
			bad("SERVER_URI", "must be one or more URLs separated by spaces, such as ldaps://ldap.example.org or "+
				"ldap://ldap.example.org:389")
			return
		}
		s := server{direct: u.Scheme == "ldaps", startTLS: c.StartTLS,
			tls: &tls.Config{ServerName: u.Hostname(), RootCAs: cas, MinVersion: tls.VersionTLS12}}
		switch {
		case s.direct && s.startTLS:
			bad("START_TLS", "cannot be combined with ldaps://, which already uses TLS; unset it, or use ldap://")
			return
		case !s.direct && !s.startTLS && !c.AllowPlain && !loopback(u.Hostname()):
			bad("SERVER_URI", "would send passwords unencrypted; use ldaps://, set %[1]sSTART_TLS=true, or set "+
				"%[1]sALLOW_PLAIN=true to allow this", c.Prefix)
			return
		}
		port := u.Port()
		if port == "" {
			port = map[string]string{"ldap": "389", "ldaps": "636"}[u.Scheme]
		}
		s.address = net.JoinHostPort(u.Hostname(), port)
		d.servers.all = append(d.servers.all, s)
	}
}

// loopback tells whether a host is this machine.
func loopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && address.Unmap().IsLoopback()
}

// loadCAs reads the certificates of CAs; nil, for those of the system, where there is no file.
func loadCAs(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	pem, err := textfile.ReadPEM(file)
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("must be a PEM file of CA certificates, but %s contains none", file)
	}
	return pool, nil
}
