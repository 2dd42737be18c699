package ldap

import (
	"context"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
)

// maxName is the longest name that is looked up, in bytes.
const maxName = 255

// splitLogin splits user@DOMAIN, DOMAIN\user or a plain name.
func splitLogin(login string) (user, domain string, ok bool) {
	if at := strings.LastIndexByte(login, '@'); at >= 0 {
		user, domain = login[:at], login[at+1:]
	} else if domain, user, ok = strings.Cut(login, `\`); !ok {
		return login, "", login != ""
	}
	return user, domain, user != "" && domain != ""
}

// Account reports whether a login has this directory's domain, and returns the name of its account in Kiosc.
func (d *Directory) Account(login string) (account string, ok bool) {
	user, domain, ok := splitLogin(login)
	if !ok || strings.ToUpper(domain) != d.cfg.Domain {
		return "", false
	}
	return d.account(user), true
}

// Alias reports whether a login has one of Config.LoginDomains, and returns what to pass to Login: the account for
// DOMAIN\user, and otherwise a user principal name, which only the directory can map to an account.
func (d *Directory) Alias(login string) (normalized string, ok bool) {
	user, domain, ok := splitLogin(login)
	switch {
	case !ok || strings.Contains(user, "@") || !slices.Contains(d.cfg.LoginDomains, strings.ToLower(domain)):
		return "", false
	case strings.Contains(login, "@"):
		return strings.ToLower(login), true
	}
	return d.account(user), true
}

// searchLogin finds the entry for a result of Account or Alias.
func (d *Directory) searchLogin(ctx context.Context, login string) (match, error) {
	name, domain, _ := splitLogin(login)
	if domain != d.cfg.Domain {
		// As in Active Directory, an explicit user principal name takes precedence over name@domain.
		if m, err := d.searchBy(ctx, equals(attrUPN, login)); !errors.Is(err, ErrNoSuchUser) {
			// Variants that the directory treats as equal would each have their own limit of wrong passwords.
			if err == nil && strings.ToLower(m.GetEqualFoldAttributeValue(attrUPN)) != login {
				err = ErrNoSuchUser
			}
			return m, err
		}
	}
	return d.search(ctx, name)
}

func (d *Directory) account(user string) string { return d.qualify(strings.ToLower(user)) }

// qualify appends the domain, which keeps the names and IDs of different directories apart.
func (d *Directory) qualify(text string) string {
	if d.cfg.Domain == "" {
		return text
	}
	return text + "@" + d.cfg.Domain
}

// name is the part of an account's name that the directory knows.
func (d *Directory) name(account string) (string, bool) {
	name, ok := account, true
	if d.cfg.Domain != "" {
		name, ok = strings.CutSuffix(account, "@"+d.cfg.Domain)
	}
	return name, ok && validName(name)
}

func validName(name string) bool { return name != "" && len(name) <= maxName && utf8.ValidString(name) }

// names returns an entry's user names in lower case, from the attributes that the user filter compares.
func (d *Directory) names(e *ldap.Entry) (names []string) {
	for _, o := range d.user.operands {
		for _, value := range e.GetEqualFoldAttributeValues(o.attribute) {
			name, before := strings.CutPrefix(strings.ToLower(value), strings.ToLower(o.before))
			name, after := strings.CutSuffix(name, strings.ToLower(o.after))
			// Without a domain, a name with an @ would be an account of the other directory.
			foreign := d.cfg.Domain == "" && strings.Contains(name, "@")
			if before && after && !foreign && utf8.ValidString(value) && validName(name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// domainComponents returns the values of the dc components that end a DN, escaped for use in a DN.
func domainComponents(dn string) (labels []string) {
	parsed, err := ldap.ParseDN(dn)
	if err != nil {
		return nil
	}
	for _, rdn := range slices.Backward(parsed.RDNs) {
		if len(rdn.Attributes) != 1 || !strings.EqualFold(rdn.Attributes[0].Type, "dc") {
			break
		}
		labels = append(labels, ldap.EscapeDN(rdn.Attributes[0].Value))
	}
	slices.Reverse(labels)
	return labels
}
