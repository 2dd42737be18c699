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
			"Enable login with this LDAP directory."},
		{theirs + "SERVER_URI", "", Site, words(&c.URIs).like("ldaps://dc1.example.org ldaps://dc2.example.org"),
			"Space-separated `ldaps://` or `ldap://` server URLs, tried in order."},
		{theirs + "START_TLS", "", Site, truth(&c.StartTLS, false),
			"Use StartTLS on `ldap://` connections."},
		{theirs + "CA_CERT_FILE", "", Node, text(&c.CAFile, "").like("/etc/kiosc/ldap-ca.pem"),
			"PEM file of CAs to trust for the LDAP servers. Defaults to the system's CAs."},
		{theirs + "BIND_DN", "", Site, text(&c.BindDN, "").like("CN=kiosc,OU=Services,DC=example,DC=org"),
			"Bind DN for searches. If unset, Kiosc binds anonymously."},
		{theirs + "BIND_PASSWORD", "", Site, secret(&c.BindPassword).like("its-password"),
			"Password of the bind DN."},
		{theirs + "USER_SEARCH_BASE", "", Site, text(&c.SearchBase, "").like("OU=People,DC=example,DC=org"),
			"Base DN for user searches, including its subtree."},
		{theirs + "USER_FILTER", "", Site, text(&c.UserFilter, ldap.DefaultUserFilter),
			"User search filter. `%(user)s` is the username without the domain, and is allowed only as an attribute " +
				"value. `%%` is a literal percent sign."},
		{theirs + "USERNAME_DOMAIN", "", Site, text(&c.Domain, "").like([]string{"EXAMPLE", "OTHER"}[i]),
			"Domain suffix of usernames, as in `name@DOMAIN`. Optional for the first directory."},
		{theirs + "DOMAIN_PRINTABLE", "", Site, text(&c.Printable, "").like("Example Institute"),
			"Display name of the domain on the login page. Defaults to the domain."},
		{theirs + "ALLOW_PLAIN", "", Site, truth(&c.AllowPlain, false),
			"Allow sending passwords without TLS. Otherwise `ldap://` requires StartTLS or a server on this machine."},
		{theirs + "TIMEOUT", "", Site, span(&c.Timeout, ldap.DefaultTimeout, time.Millisecond, time.Minute),
			"Timeout for connecting and for each LDAP request. A login takes at most three such steps."},
		{theirs + "GROUP_SEARCH_BASE", "", Site, text(&c.GroupSearchBase, "").like("OU=Groups,DC=example,DC=org"),
			"Base DN for group searches. If unset, only the user's `memberOf` attribute is used."},
		{theirs + "GROUP_FILTER", "", Site, text(&c.GroupFilter, ldap.DefaultGroupFilter),
			"Filter that finds a user's groups by DN or username."},
		{theirs + "ID_ATTRIBUTE", "", Site, text(&c.IDAttribute, "").like("nsUniqueId"),
			"Attribute that permanently identifies an entry. Defaults to `objectGUID` or `entryUUID`."},
		{theirs + "LOGIN_DOMAINS", "", Site, words(&c.LoginDomains).like("EXAMPLE example.org"),
			"Space-separated NetBIOS names and UPN suffixes accepted at login. Defaults to the DNS domain of the " +
				"search base and its first label."},
		{ours + "GROUP_ROLES", "", Site, groupRules(&d.Rules.Roles, ldap.NormalDN).like(
			`[{"group": "CN=Mouse Lab,OU=Groups,DC=example,DC=org", "project": "Lab / Mice", "role": "contributor"}]`),
			"Mapping of groups to project roles, as JSON. See [Authentication](users.md)."},
		{ours + "SUPERUSER_GROUP", "", Site,
			parsed(&d.Rules.Superuser, "text", "", ldap.NormalDN).like("CN=Kiosc Admins,OU=Groups,DC=example,DC=org"),
			"DN of the group whose members are administrators (superusers)."},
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
			"Enable single sign-on (SSO) with OpenID Connect."},
		{"SOCIAL_AUTH_OIDC_OIDC_ENDPOINT", "", Site,
			text(&p.Issuer, "").like("https://login.example.org/realms/institute"),
			"Issuer URL, under which the provider serves `/.well-known/openid-configuration`. Requires TLS unless " +
				"the provider runs on this machine."},
		{"SOCIAL_AUTH_OIDC_KEY", "", Site, text(&p.ClientID, "").like("kiosc"),
			"Client ID of Kiosc at the provider."},
		{"SOCIAL_AUTH_OIDC_SECRET", "", Site, secret(&p.Secret).like("as-the-provider-shows-it"),
			"Client secret. Leave it unset for a public client."},
		{"SOCIAL_AUTH_OIDC_USERNAME_KEY", "", Site, text(&p.UserNameClaim, "username"),
			"Claim that contains the username. Most providers use `preferred_username`."},
		{"KIOSC_OIDC_NAME", "", Site, text(&p.Name, oidc.DefaultName),
			"Display name of the provider on the login page."},
		{"KIOSC_OIDC_SCOPES", "", Site, words(&p.Scopes).like("profile email groups"),
			"Scopes to request in addition to `openid`. Defaults to `profile email`. Some providers send groups only " +
				"with the `groups` scope."},
		{"KIOSC_OIDC_CA_FILE", "", Node, text(&p.CAFile, "").like("/etc/kiosc/oidc-ca.pem"),
			"PEM file of CAs to trust in addition to the system's."},
		{"KIOSC_OIDC_GROUPS_CLAIM", "", Site, text(&p.GroupsClaim, "").like("groups"),
			"Claim that contains the user's groups. If unset, groups are ignored."},
		{"KIOSC_OIDC_GROUP_ROLES", "", Site,
			groupRules(&v.openID.Rules.Roles,
				asIs).like(`[{"group": "/mouse-lab", "project": "Lab / Mice", "role": "contributor"}]`),
			"Mapping of groups to project roles, as JSON. See [Authentication](users.md)."},
		{"KIOSC_OIDC_SUPERUSER_GROUP", "", Site, text(&v.openID.Rules.Superuser, "").like("/kiosc-admins"),
			"Group whose members are administrators (superusers)."},
	}
}
