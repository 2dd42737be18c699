// Package ldap looks up and authenticates users in an LDAP directory.
//
// It owns connections, filters and the mapping from an entry to a Person. Accounts, roles and sessions belong to
// manager/service/people.
//
// Invariants:
//   - It never writes to a directory, follows a referral, or stores or logs a password.
//   - Passwords are sent only over TLS, except on loopback or if the operator allows it.
//   - It never binds with an empty password or DN, which directories accept as an anonymous bind.
//   - User input becomes only the value of a comparison in a filter (see filter).
//   - ErrNoSuchUser is a definite response from a working directory. Any ambiguous result is a different error.
package ldap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// Person is what a directory says of somebody.
type Person struct {
	// Account is the name in Kiosc: that in the directory in lower case, with @ and the domain if there is one.
	Account string
	// Aliases are the entry's other accounts, if the user filter accepts several names for it.
	Aliases []string
	// ID identifies the entry permanently, with @ and the domain if there is one. It is empty if the entry shows none.
	ID string
	DN string
	// FirstName, LastName and Email are optional, and may hold any bytes.
	FirstName, LastName, Email string
	// Groups are the DNs of the groups, each as NormalDN gives it, sorted.
	Groups []string
	// Disabled means that the entry exists but is disabled or expired.
	Disabled bool
}

var (
	// ErrRefused is the answer of Login for a user that the directory doesn't have and for a wrong password alike.
	ErrRefused = errors.New("the user is not in the directory, or the password is incorrect")
	// ErrNoSuchUser says that the directory works and has no such user.
	ErrNoSuchUser = errors.New("the user is not in the directory")
	// ErrUnclear says that the directory works, and that what it says of this user is of no use.
	ErrUnclear = errors.New("the directory's response is unusable")
	// errNotOne says that what the filter finds isn't the one entry of the name.
	errNotOne = fmt.Errorf("%w: the filter matches", ErrUnclear)
)

// steps is how often Config.Timeout a whole method may take.
const steps = 3

// Directory is one directory. Its methods may be called by many goroutines at once, and each ends within three times
// Config.Timeout.
type Directory struct {
	cfg       Config
	user      filter
	group     *filter // nil where only memberOf counts
	servers   servers
	searching *pool
	binding   chan struct{}
	logger    *slog.Logger
}

// maxBinding is how many passwords one manager has checked by one directory at a time.
const maxBinding = 8

// New checks the settings and connects to nothing yet. The error has a sentence for the operator on each line. The
// caller must Close.
func New(cfg Config, logger *slog.Logger) (*Directory, error) {
	d := &Directory{cfg: cfg, logger: logger, binding: make(chan struct{}, maxBinding)}
	if err := d.configure(); err != nil {
		return nil, err
	}
	d.searching = newPool(d.open)
	return d, nil
}

// Close closes the connections. Nothing may be asked any more.
func (d *Directory) Close() { d.searching.close() }

// Domain is what stands behind the @ in the names of this directory's people, in upper case; empty for plain names.
func (d *Directory) Domain() string { return d.cfg.Domain }

// Printable is how the domain is shown to people.
func (d *Directory) Printable() string { return d.cfg.Printable }

// Login checks the password of an account. The error is ErrRefused where the directory says no, in about the same steps
// whether it has the user or not; any other error means that nobody has said anything of the password.
func (d *Directory) Login(ctx context.Context, account, password string) (Person, error) {
	_, ok := d.name(account)
	_, alias := d.Alias(account)
	if !ok && !(alias && validName(account)) || password == "" {
		return Person{}, ErrRefused
	}
	ctx, cancel := context.WithTimeout(ctx, steps*d.cfg.Timeout)
	defer cancel()
	m, err := d.searchLogin(ctx, account)
	if errors.Is(err, errNotOne) {
		d.logger.Warn("LDAP login rejected", "directory", d.label(), "user", account, "reason", err)
	} else if err != nil && !errors.Is(err, ErrNoSuchUser) {
		return Person{}, err
	}
	found, dn := err == nil, "cn=nobody has this name,dc=invalid"
	if found {
		dn = m.DN
	}
	if err := d.bind(ctx, dn, password); err != nil || !found {
		if err == nil {
			err = ErrRefused
		}
		return Person{}, err
	}
	if disabled(m.Entry) {
		return Person{}, ErrRefused
	}
	return d.person(ctx, m)
}

// Find looks an account up. ErrNoSuchUser is only said by a directory that shows the search base.
func (d *Directory) Find(ctx context.Context, account string) (Person, error) {
	name, ok := d.name(account)
	if !ok {
		return Person{}, fmt.Errorf("%w: %s is not a valid user name for the directory %s",
			ErrUnclear, account, d.label())
	}
	return d.lookUp(ctx, func(ctx context.Context) (match, error) { return d.search(ctx, name) })
}

func (d *Directory) lookUp(ctx context.Context, search func(context.Context) (match, error)) (Person, error) {
	ctx, cancel := context.WithTimeout(ctx, steps*d.cfg.Timeout)
	defer cancel()
	m, err := search(ctx)
	if errors.Is(err, ErrNoSuchUser) {
		if err := d.showsBase(ctx); err != nil {
			return Person{}, err
		}
	}
	if err != nil {
		return Person{}, err
	}
	return d.person(ctx, m)
}

// What the entry of a person is read for.
const (
	attrFirst    = "givenName"
	attrLast     = "sn"
	attrMail     = "mail"
	attrMemberOf = "memberOf"
	attrUPN      = "userPrincipalName"
)

// match is an entry and a name for which the user filter matches it.
type match struct {
	*ldap.Entry
	name string
}

// search finds the one entry of a name.
func (d *Directory) search(ctx context.Context, name string) (match, error) {
	e, err := d.entry(ctx, d.user.expand(map[string]string{wordUser: name}))
	// A directory treats more names as equal than Kiosc does, such as those with other spaces or forms of a letter.
	if err == nil && !slices.Contains(d.names(e), strings.ToLower(name)) {
		err = fmt.Errorf("%w the entry %q, whose filtered attributes do not contain the name %q", errNotOne,
			e.DN, name)
	}
	return match{e, name}, err
}

// searchBy finds the one entry of another filter. The user filter must match it too, because it may restrict access,
// and must match no other entry for the same name, because the name selects an account that is not yet bound.
func (d *Directory) searchBy(ctx context.Context, filter string) (match, error) {
	e, err := d.entry(ctx, filter)
	if err != nil {
		return match{}, err
	}
	for _, name := range d.names(e) {
		m, err := d.search(ctx, name)
		if errors.Is(err, ErrNoSuchUser) || err == nil && m.DN != e.DN {
			continue
		}
		return m, err
	}
	return match{}, ErrNoSuchUser
}

// entry reads the one entry below the search base that a filter matches.
func (d *Directory) entry(ctx context.Context, filter string) (*ldap.Entry, error) {
	attributes := slices.Concat(d.idAttributes(), slices.Collect(maps.Keys(disabling)),
		[]string{attrFirst, attrLast, attrMail, attrMemberOf, attrUPN, attrSID, attrPrimaryGroup, attrGID})
	for _, o := range d.user.operands {
		attributes = append(attributes, o.attribute)
	}
	slices.Sort(attributes)
	entries, err := d.find(ctx, &ldap.SearchRequest{
		BaseDN:     d.cfg.SearchBase,
		Scope:      ldap.ScopeWholeSubtree,
		SizeLimit:  2,
		Filter:     filter,
		Attributes: slices.Compact(attributes),
	})
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) || len(entries) > 1:
		return nil, fmt.Errorf("%w more than one entry for %s", errNotOne, filter)
	case err != nil:
		return nil, err
	case len(entries) == 0:
		return nil, ErrNoSuchUser
	case entries[0].DN == "":
		return nil, fmt.Errorf("%w an entry without a DN for %s", errNotOne, filter)
	}
	return entries[0], nil
}

func (d *Directory) person(ctx context.Context, m match) (p Person, err error) {
	p = Person{
		Account:   d.account(m.name),
		DN:        m.DN,
		FirstName: m.GetEqualFoldAttributeValue(attrFirst),
		LastName:  m.GetEqualFoldAttributeValue(attrLast),
		Email:     m.GetEqualFoldAttributeValue(attrMail),
		Disabled:  disabled(m.Entry),
	}
	for _, name := range d.names(m.Entry) {
		if alias := d.account(name); alias != p.Account {
			p.Aliases = append(p.Aliases, alias)
		}
	}
	// A disabled entry needs no groups, and a failure to read them must not keep its user active.
	if p.ID, err = d.id(m.Entry); err != nil || p.Disabled {
		return p, err
	}
	for _, a := range m.Attributes {
		if strings.HasPrefix(strings.ToLower(a.Name), strings.ToLower(attrMemberOf)+";range=") {
			return Person{}, fmt.Errorf("%w: %s returned an incomplete group list for %q", ErrUnclear, d.label(), m.DN)
		}
	}
	if p.Groups, err = d.groupsOf(ctx, m); err != nil {
		return Person{}, fmt.Errorf("reading the groups of %q: %w", m.DN, err)
	}
	return p, nil
}

// showsBase fails where the search base can't be read. A directory that has taken this right from Kiosc's account, or
// was set up anew and empty, has no such user either.
func (d *Directory) showsBase(ctx context.Context) error {
	entries, err := d.find(ctx, &ldap.SearchRequest{BaseDN: d.cfg.SearchBase, Scope: ldap.ScopeBaseObject, SizeLimit: 1,
		Filter: "(objectClass=*)", Attributes: []string{"1.1"}})
	if err == nil && len(entries) != 1 {
		err = fmt.Errorf("the directory %s did not return the entry %q (%sUSER_SEARCH_BASE)", d.label(),
			d.cfg.SearchBase, d.cfg.Prefix)
	}
	return err
}

// find runs a search as Kiosc's account. References to other directories are left out.
func (d *Directory) find(ctx context.Context, r *ldap.SearchRequest) (entries []*ldap.Entry, err error) {
	r.TimeLimit = max(1, int(d.cfg.Timeout/time.Second))
	err = d.searching.with(ctx, func(c *conn) error {
		return c.do(ctx, func(l *ldap.Conn) error {
			found, err := l.Search(r)
			if found != nil {
				entries = found.Entries
			}
			return err
		})
	})
	if err != nil {
		return entries, fmt.Errorf("querying the directory %s: %w", d.label(), err)
	}
	return entries, nil
}

// refusals are the results of a bind that say that it is the password, or the account, which isn't taken.
var refusals = []uint16{ldap.LDAPResultInvalidCredentials, ldap.LDAPResultNoSuchObject,
	ldap.LDAPResultInappropriateAuthentication,
	ldap.LDAPResultConstraintViolation, ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultUnwillingToPerform,
	ldap.LDAPResultInvalidDNSyntax}

// bind checks a password on a connection of its own, which is closed then.
func (d *Directory) bind(ctx context.Context, dn, password string) error {
	select {
	case d.binding <- struct{}{}:
		defer func() { <-d.binding }()
	case <-ctx.Done():
		return fmt.Errorf("waiting to query the directory %s: %w", d.label(), ctx.Err())
	}
	c, err := d.servers.dial(ctx)
	if err != nil {
		return fmt.Errorf("connecting to the directory %s: %w", d.label(), err)
	}
	defer c.close()
	err = c.do(ctx, func(l *ldap.Conn) error { return l.Bind(dn, password) })
	for _, code := range refusals {
		if ldap.IsErrorWithCode(err, code) {
			d.logger.Info("LDAP directory rejected a login", "directory", d.label(), "dn", dn, "reason", err)
			return ErrRefused
		}
	}
	if err != nil {
		return fmt.Errorf("checking a password with the directory %s: %w", d.label(), err)
	}
	return nil
}

// open makes a connection for searches.
func (d *Directory) open(ctx context.Context) (*conn, error) {
	c, err := d.servers.dial(ctx)
	if err != nil || d.cfg.BindDN == "" {
		return c, err
	}
	if err := c.do(ctx, func(l *ldap.Conn) error { return l.Bind(d.cfg.BindDN, d.cfg.BindPassword) }); err != nil {
		c.close()
		return nil, fmt.Errorf("the directory rejected %sBIND_DN or its password: %w", d.cfg.Prefix, err)
	}
	return c, nil
}

// label is how the log calls this directory.
func (d *Directory) label() string {
	if d.cfg.Domain != "" {
		return d.cfg.Domain
	}
	return strings.Join(d.cfg.URIs, " ")
}
