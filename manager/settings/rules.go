//go:build linux

package settings

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/pki"
	"kiosc/manager/auth"
	"kiosc/manager/external/ldap"
	"kiosc/manager/external/mail"
	"kiosc/manager/external/oidc"
	"kiosc/manager/node/bootstrap"
	"kiosc/manager/node/datadir"
	"kiosc/manager/service/notices"
	"kiosc/manager/service/site"
	"kiosc/manager/service/upstream"
	"kiosc/proxy"
)

var rules = []rule{
	{"KIOSC_JOIN KIOSC_JOIN_TOKEN* KIOSC_BOOTSTRAP", (*Values).checkFirstStart},
	{"KIOSC_ADMIN_PASSWORD*", (*Values).checkPassword},
	{"KIOSC_TLS_*", (*Values).checkCertificate},
	{"KIOSC_APP_DOMAIN KIOSC_URL", (*Values).setAppHosts},
	{"KIOSC_APP_ORIGIN_URL KIOSC_URL KIOSC_ACME_DIRECTORY", (*Values).checkAppURL},
	{"KIOSC_HTTP_LISTEN KIOSC_URL", (*Values).checkPlainPort},
	{"KIOSC_ACME_* KIOSC_TLS_* KIOSC_URL KIOSC_APP_DOMAIN", (*Values).setACME},
	{"KIOSC_BACKUPS_* AWS_* KIOSC_S3_*", (*Values).setBackups},
	{"KIOSC_STORE AWS_* KIOSC_S3_*", (*Values).setStore},
	{"KIOSC_SESSION_*", (*Values).checkSessions},
	{"KIOSC_DOCKER_MAX_ULIMIT_*", (*Values).checkOpenFiles},
	{"EMAIL_*", (*Values).setMailer},
	{"KIOSC_WEBHOOK_*", (*Values).setWebhook},
	{"KIOSC_UPSTREAM_*", (*Values).setUpstream},
	{"ENABLE_LDAP* AUTH_LDAP* KIOSC_LDAP*", (*Values).setDirectories},
	{"ENABLE_OIDC SOCIAL_AUTH_OIDC_* KIOSC_OIDC_*", (*Values).setProvider},
}

// name is how a setting was given: by its flag, or else by its variable.
func (v *Values) name(variable string) string {
	for _, s := range v.used {
		if s.Variable == variable && s.Value.byFlag() {
			return s.Value.flag
		}
	}
	return variable
}

// first tells whether this start needs what is for a node's first start.
func (v *Values) first() bool {
	if v.of != Agent {
		return !datadir.Started(v.DataDir)
	}
	identity, err := pki.LoadIdentity(v.DataDir)
	return errors.Is(err, os.ErrNotExist) || err == nil && !identity.Valid(time.Now())
}

func (v *Values) checkFirstStart() error {
	role, first := pki.RoleManager, v.Manager.Bootstrap
	if v.of == Agent {
		role = pki.RoleAgent
	}
	switch {
	case first && len(v.Join) > 0:
		return fmt.Errorf("%s creates a cluster and %s joins one; set only one of them", v.name("KIOSC_BOOTSTRAP"),
			v.name("KIOSC_JOIN"))
	case first || !v.first():
		return nil
	case role == pki.RoleManager && len(v.Join) == 0:
		return bootstrap.ErrNoCluster
	case len(v.Join) == 0 || v.JoinToken == "":
		return fmt.Errorf("%s has no valid cluster certificate. Run \"kiosc join-token %s\" on a manager, then set "+
			"--join and --token (KIOSC_JOIN, KIOSC_JOIN_TOKEN). An agent that rejoins keeps its identity and its "+
			"instances", v.DataDir, role)
	}
	token, err := pki.ParseJoinToken(v.JoinToken)
	if err == nil && token.Role != role {
		err = fmt.Errorf("the token is not for the %s role; get the right one with \"kiosc join-token %[1]s\"", role)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", v.name("KIOSC_JOIN_TOKEN"), err)
	}
	return nil
}

func (v *Values) checkPassword() error {
	password := v.Manager.AdminPassword
	if password == "" {
		return nil
	}
	if err := auth.CheckPassword(bootstrap.AdminName, password); err != nil {
		return fmt.Errorf("KIOSC_ADMIN_PASSWORD is not valid: %w", err)
	}
	return nil
}

func (v *Values) checkCertificate() error {
	web := v.Manager.Web
	if web.CertFile == "" && web.KeyFile == "" {
		return nil
	}
	cert, key := v.name("KIOSC_TLS_CERT"), v.name("KIOSC_TLS_KEY")
	if web.CertFile == "" || web.KeyFile == "" {
		return fmt.Errorf("TLS needs both %s and %s", cert, key)
	}
	if _, err := proxy.LoadCertificate(web.CertFile, web.KeyFile, slog.New(slog.DiscardHandler)); err != nil {
		return fmt.Errorf("%s and %s: %w", cert, key, err)
	}
	return nil
}

func (v *Values) setAppHosts() (err error) {
	web := &v.Manager.Web
	switch {
	case v.appDomain == "":
		return nil
	case web.Site == nil:
		return fmt.Errorf("%s needs %s, the public URL of the site", v.name("KIOSC_APP_DOMAIN"),
			v.name("KIOSC_URL"))
	}
	if web.Apps, err = proxy.NewAppHosts(web.Site, v.appDomain); err != nil {
		return fmt.Errorf("%s: %w", v.name("KIOSC_APP_DOMAIN"), err)
	}
	return nil
}

func appURL(text string) (*url.URL, error) {
	origin, err := proxy.ParseSite(text)
	if err != nil {
		return nil, errors.New("enter a URL without a path, such as https://kiosc-apps.example.org")
	}
	return origin, nil
}

func (v *Values) checkAppURL() error {
	web, name := v.Manager.Web, v.name("KIOSC_APP_ORIGIN_URL")
	switch {
	case web.AppURL == nil:
		return nil
	case web.Site == nil:
		return fmt.Errorf("%s needs %s, the public URL of the site", name, v.name("KIOSC_URL"))
	case web.ACME.Directory != "" && net.ParseIP(web.AppURL.Hostname()) != nil:
		return fmt.Errorf("%s needs %s to have a DNS name", v.name("KIOSC_ACME_DIRECTORY"), name)
	}
	if err := proxy.CheckAppURL(web.Site, web.AppURL); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func (v *Values) checkPlainPort() error {
	if site := v.Manager.Web.Site; v.Manager.HTTPListen != "" && (site == nil || site.Scheme != "https") {
		return fmt.Errorf("%s redirects to HTTPS, so %s must be an https URL",
			v.name("KIOSC_HTTP_LISTEN"), v.name("KIOSC_URL"))
	}
	return nil
}

func (v *Values) setACME() (err error) {
	web := &v.Manager.Web
	if web.ACME.Directory == "" {
		return nil
	}
	name := v.name("KIOSC_ACME_DIRECTORY")
	var mistakes []error
	refuse := func(wrong bool, format string, args ...any) {
		if wrong {
			mistakes = append(mistakes, fmt.Errorf(format, args...))
		}
	}
	refuse(!strings.HasPrefix(web.ACME.Directory, "https://"), "%s must be an https URL, such as "+
		"https://acme-v02.api.letsencrypt.org/directory", name)
	refuse(web.CertFile != "", "%s and %s both provide the TLS certificate; set only one of them", name,
		v.name("KIOSC_TLS_CERT"))
	refuse(web.Site == nil || web.Site.Scheme != "https" || net.ParseIP(web.Site.Hostname()) != nil,
		"%s needs %s to be an https URL with a DNS name", name, v.name("KIOSC_URL"))
	refuse(v.appDomain != "" && web.ACME.Hook == "", "%s with %s needs %s, because wildcard certificates require a "+
		"DNS-01 challenge", name, v.name("KIOSC_APP_DOMAIN"), v.name("KIOSC_ACME_DNS_HOOK"))
	if web.ACME.Hook != "" {
		_, err := exec.LookPath(web.ACME.Hook)
		refuse(err != nil, "%s can't be run: %w", v.name("KIOSC_ACME_DNS_HOOK"), err)
	}
	refuse((web.ACME.KeyID == "") != (v.acmeKey == ""), "%s and %s must be set together",
		v.name("KIOSC_ACME_EAB_KEY_ID"), v.name("KIOSC_ACME_EAB_KEY"))
	web.ACME.MACKey, err = base64.RawURLEncoding.DecodeString(strings.TrimRight(v.acmeKey, "="))
	refuse(err != nil, "%s is not valid Base64url; copy it from the CA unchanged", v.name("KIOSC_ACME_EAB_KEY"))
	return errors.Join(mistakes...)
}

func (v *Values) setBackups() (err error) {
	b, name := &v.Manager.Backups, v.name("KIOSC_BACKUPS_DIR")
	if b.Dir != "" && len(b.Passphrase) < site.MinPassphrase {
		return fmt.Errorf("%s needs %s, a passphrase of at least %d characters that protects the encryption key in "+
			"each backup", name, v.name("KIOSC_BACKUPS_PASSPHRASE"), site.MinPassphrase)
	}
	if s3.Is(b.Dir) {
		if b.Bucket, err = v.Bucket(b.Dir); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (v *Values) setStore() (err error) {
	store := &v.Manager.Store
	store.S3 = v.s3
	if s3.Is(store.Location) {
		_, err = v.Bucket(store.Location)
	} else if store.Location != "" && !filepath.IsAbs(store.Location) {
		err = errors.New("specify an absolute path or a URL such as s3://bucket/folder")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", v.name("KIOSC_STORE"), err)
	}
	return nil
}

// ForS3 are the settings that Bucket needs.
var ForS3 = []string{"AWS_ENDPOINT_URL", "AWS_REGION", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_CA_BUNDLE",
	"AWS_SESSION_TOKEN", "KIOSC_S3_ROLE_ENDPOINT"}

// Bucket is the one of an address such as s3://bucket/folder.
func (v *Values) Bucket(address string) (*s3.Client, error) {
	switch c := v.s3; {
	case c.RoleEndpoint == "" && (c.AccessKey == "" || c.SecretKey == ""):
		return nil, errors.New("S3 storage needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or " +
			"KIOSC_S3_ROLE_ENDPOINT")
	case c.RoleEndpoint != "" && c.AccessKey != "":
		return nil, errors.New("set either AWS_ACCESS_KEY_ID or KIOSC_S3_ROLE_ENDPOINT, not both")
	}
	return s3.New(address, v.s3)
}

func (v *Values) checkSessions() error {
	if site := v.Manager.Site; site.SessionIdle > site.SessionLife {
		return fmt.Errorf("%s is %s, which exceeds the maximum session length of %s (%s)", v.name("KIOSC_SESSION_IDLE"),
			brief(site.SessionIdle),
			brief(site.SessionLife), v.name("KIOSC_SESSION_LIFE"))
	}
	return nil
}

func (v *Values) checkOpenFiles() error {
	if limits := v.Manager.Limits; limits.NoFileSoft > limits.NoFileHard {
		return fmt.Errorf("%s is %d, which exceeds the hard limit of %d (%s)",
			v.name("KIOSC_DOCKER_MAX_ULIMIT_NOFILE_SOFT"), limits.NoFileSoft,
			limits.NoFileHard, v.name("KIOSC_DOCKER_MAX_ULIMIT_NOFILE_HARD"))
	}
	return nil
}

func (v *Values) setMailer() error {
	if v.mail.URL == "" {
		return nil
	}
	mailer, err := mail.New(v.mail)
	if err != nil {
		return fmt.Errorf("EMAIL_URL and %s: %w", v.name("EMAIL_SENDER"), err)
	}
	v.Manager.Site.Mail = mailer
	return nil
}

func (v *Values) setWebhook() (err error) {
	hook := &v.Manager.Webhook
	if v.webhookSecret != "" {
		if hook.Secret, err = notices.ParseWebhookSecret(v.webhookSecret); err != nil {
			return fmt.Errorf("%s is not valid: %w", v.name("KIOSC_WEBHOOK_SECRET"), err)
		}
	}
	switch {
	case hook.URL == "":
		return nil
	case hook.Secret == nil:
		return errors.New("KIOSC_WEBHOOK_URL needs KIOSC_WEBHOOK_SECRET to sign its requests")
	}
	if hook.URL, err = notices.ParseWebhookURL(hook.URL); err != nil {
		return fmt.Errorf("KIOSC_WEBHOOK_URL is not valid: %w", err)
	}
	return nil
}

func (v *Values) setUpstream() error {
	up := &v.Manager.Site.Upstream
	up.Target, up.URL, up.Secret = v.siteMode == modeTarget, strings.TrimRight(up.URL, "/"),
		strings.TrimSpace(up.Secret)
	if (up.URL == "") != (up.Secret == "") {
		return errors.New("KIOSC_UPSTREAM_URL and KIOSC_UPSTREAM_SECRET must be set together; set both, or neither " +
			"to use the administration pages")
	}
	if up.URL != "" {
		if _, err := upstream.CheckURL(up.URL, up.AllowPlain); err != nil {
			return fmt.Errorf("%s: %w", v.name("KIOSC_UPSTREAM_URL"), err)
		}
	}
	return nil
}

func (v *Values) setDirectories() error {
	first, second := &v.directories[0], &v.directories[1]
	if second.on && !first.on {
		return errors.New("ENABLE_LDAP_SECONDARY needs ENABLE_LDAP; configure a single directory as the first one")
	}
	var mistakes []error
	domains := make(map[string]bool)
	for _, d := range v.directories {
		if !d.on {
			continue
		}
		opened, err := ldap.New(d.LDAP, slog.New(slog.DiscardHandler))
		if err != nil {
			mistakes = append(mistakes, err)
			continue
		}
		opened.Close()
		if domains[opened.Domain()] {
			mistakes = append(mistakes, errors.New("AUTH_LDAP2_USERNAME_DOMAIN must differ from the first "+
				"directory's domain"))
		}
		domains[opened.Domain()] = true
		v.Manager.Directories = append(v.Manager.Directories, d.DirectoryConfig)
	}
	if second.on && second.LDAP.Domain == "" {
		mistakes = append(mistakes, errors.New("AUTH_LDAP2_USERNAME_DOMAIN is missing; users of the second directory "+
			"log in as name@DOMAIN"))
	}
	return errors.Join(mistakes...)
}

func (v *Values) setProvider() error {
	p := &v.openID
	if !p.on {
		return nil
	}
	var mistakes []error
	if p.Provider.Issuer == "" {
		mistakes = append(mistakes, errors.New("SOCIAL_AUTH_OIDC_OIDC_ENDPOINT is missing; set it to the provider's "+
			"issuer URL"))
	}
	if p.Provider.ClientID == "" {
		mistakes = append(mistakes, errors.New("SOCIAL_AUTH_OIDC_KEY is missing; set it to the client ID"))
	}
	if (len(p.Rules.Roles) > 0 || p.Rules.Superuser != "") && p.Provider.GroupsClaim == "" {
		mistakes = append(mistakes, errors.New("KIOSC_OIDC_GROUP_ROLES and KIOSC_OIDC_SUPERUSER_GROUP need "+
			"KIOSC_OIDC_GROUPS_CLAIM, the claim that contains the groups"))
	}
	if len(mistakes) == 0 {
		if _, err := oidc.New(p.Provider); err != nil {
			mistakes = append(mistakes, err)
		}
	}
	v.Manager.OpenID = &p.OpenIDConfig
	return errors.Join(mistakes...)
}
