//go:build linux

package settings

import (
	"time"

	"kiosc/manager/external/ldap"
	"kiosc/manager/external/oidc"
)

// directory has the settings of one of the two LDAP directories. Those that begin with theirs are about the directory,
// as the original has them, those that begin with ours about what Kiosc makes of it.
func (v *Values) directory(i int, enable, theirs, ours string) []Setting {
	d := &v.directories[i]
	c := &d.LDAP
	c.Prefix = theirs
	all := []Setting{
		{enable, "", Site, truth(&d.on, false),
			"People log in with accounts of this directory."},
		{theirs + "SERVER_URI", "", Site, words(&c.URIs).like("ldaps://dc1.example.org ldaps://dc2.example.org"),
			"Addresses of its servers, `ldaps://` or `ldap://`, with blanks between. They are tried in this order."},
		{theirs + "START_TLS", "", Site, truth(&c.StartTLS, false),
			"Begin TLS on `ldap://` connections."},
		{theirs + "CA_CERT_FILE", "", Node, text(&c.CAFile, "").like("/etc/kiosc/ldap-ca.pem"),
			"PEM file of the CAs that may have signed the servers' certificates; by default those of the system."},
		{theirs + "BIND_DN", "", Site, text(&c.BindDN, "").like("CN=kiosc,OU=Services,DC=example,DC=org"),
			"Account with which Kiosc searches; by default it searches anonymously."},
		{theirs + "BIND_PASSWORD", "", Site, secret(&c.BindPassword).like("its-password"),
			"Password of that account."},
		{theirs + "USER_SEARCH_BASE", "", Site, text(&c.SearchBase, "").like("OU=People,DC=example,DC=org"),
			"DN below which people are, at any depth."},
		{theirs + "USER_FILTER", "", Site, text(&c.UserFilter, ldap.DefaultUserFilter),
			"Filter that finds somebody by name. `%(user)s` is the name before the `@`; it can only be what an " +
				"attribute is compared with. `%%` is a percent sign."},
		{theirs + "USERNAME_DOMAIN", "", Site, text(&c.Domain, "").like([]string{"EXAMPLE", "OTHER"}[i]),
			"Domain behind the `@` of people's names. The first directory may have none."},
		{theirs + "DOMAIN_PRINTABLE", "", Site, text(&c.Printable, "").like("Example Institute"),
			"Name of the domain on the login page; by default the domain."},
		{theirs + "ALLOW_PLAIN", "", Site, truth(&c.AllowPlain, false),
			"Let passwords go over the network without TLS. Otherwise `ldap://` needs StartTLS, or a server on this " +
				"machine."},
		{theirs + "TIMEOUT", "", Site, span(&c.Timeout, ldap.DefaultTimeout, time.Millisecond, time.Minute),
			"How long each step may take: connecting, and each question. A login takes three steps at most."},
		{theirs + "GROUP_SEARCH_BASE", "", Site, text(&c.GroupSearchBase, "").like("OU=Groups,DC=example,DC=org"),
			"DN below which groups are searched for a person. Without it only the groups in the person's `memberOf` " +
				"count."},
		{theirs + "GROUP_FILTER", "", Site, text(&c.GroupFilter, ldap.DefaultGroupFilter),
			"Filter that finds the groups of a person by DN or name."},
		{theirs + "ID_ATTRIBUTE", "", Site, text(&c.IDAttribute, "").like("nsUniqueId"),
			"Attribute that identifies an entry permanently; by default `objectGUID` or `entryUUID`."},
		{theirs + "LOGIN_DOMAINS", "", Site, words(&c.LoginDomains).like("EXAMPLE example.org"),
			"NetBIOS names and UPN suffixes accepted at login, separated by spaces; by default the DNS domain of the " +
				"search base and its first label."},
		{ours + "GROUP_ROLES", "", Site, groupRules(&d.Rules.Roles, ldap.NormalDN).like(
			`[{"group": "CN=Mouse Lab,OU=Groups,DC=example,DC=org", "project": "Lab / Mice", "role": "contributor"}]`),
			"Roles that groups give, as JSON; docs/access.md describes them."},
		{ours + "SUPERUSER_GROUP", "", Site,
			parsed(&d.Rules.Superuser, "text", "", ldap.NormalDN).like("CN=Kiosc Admins,OU=Groups,DC=example,DC=org"),
			"DN of the group whose members are superusers."},
	}
	if i > 0 {
		for j := range all {
			all[j].Help = "" // is that of the first directory
		}
	}
	return all
}

// provider has the settings of the OpenID provider.
func (v *Values) provider() []Setting {
	p := &v.openID.Provider
	return []Setting{
		{"ENABLE_OIDC", "", Site, truth(&v.openID.on, false),
			"People log in at this provider."},
		{"SOCIAL_AUTH_OIDC_OIDC_ENDPOINT", "", Site,
			text(&p.Issuer, "").like("https://login.example.org/realms/institute"),
			"Address of the provider (its issuer), below which `/.well-known/openid-configuration` is. Only on this " +
				"machine it may be without TLS."},
		{"SOCIAL_AUTH_OIDC_KEY", "", Site, text(&p.ClientID, "").like("kiosc"),
			"Client id by which the provider knows Kiosc."},
		{"SOCIAL_AUTH_OIDC_SECRET", "", Site, secret(&p.Secret).like("as-the-provider-shows-it"),
			"Client secret. A public client has none."},
		{"SOCIAL_AUTH_OIDC_USERNAME_KEY", "", Site, text(&p.UserNameClaim, "username"),
			"Claim that becomes the user's name. For most providers that is `preferred_username`."},
		{"KIOSC_OIDC_NAME", "", Site, text(&p.Name, oidc.DefaultName),
			"Name of the provider on the login page."},
		{"KIOSC_OIDC_SCOPES", "", Site, words(&p.Scopes).like("profile email groups"),
			"Scopes to ask for besides `openid`; by default `profile email`. Some providers name groups only for the " +
				"scope `groups`."},
		{"KIOSC_OIDC_CA_FILE", "", Node, text(&p.CAFile, "").like("/etc/kiosc/oidc-ca.pem"),
			"PEM file of CAs to trust besides the system's."},
		{"KIOSC_OIDC_GROUPS_CLAIM", "", Site, text(&p.GroupsClaim, "").like("groups"),
			"Claim that has the groups. Without it there are none."},
		{"KIOSC_OIDC_GROUP_ROLES", "", Site,
			groupRules(&v.openID.Rules.Roles,
				asIs).like(`[{"group": "/mouse-lab", "project": "Lab / Mice", "role": "contributor"}]`),
			"Roles that groups give, as JSON; docs/access.md describes them."},
		{"KIOSC_OIDC_SUPERUSER_GROUP", "", Site, text(&v.openID.Rules.Superuser, "").like("/kiosc-admins"),
			"Group whose members are superusers."},
	}
}
