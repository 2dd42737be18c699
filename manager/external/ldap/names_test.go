package ldap_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	kioscldap "kiosc/manager/external/ldap"
)

func TestAlias_ConfiguredDomains(t *testing.T) {
	cfg := testConfig("ACME")
	cfg.SearchBase, cfg.LoginDomains = "dc=corp,dc=test", []string{"CLINIC", "Example.org"}
	d, err := kioscldap.New(cfg, logger(t))
	require.NoError(t, err)
	defer d.Close()
	for login, want := range map[string]string{`clinic\Eva`: "eva@ACME", "Eva@EXAMPLE.org": "eva@example.org",
		"eva@corp.test": "", `clinic\`: "", `\eva`: "", "eva": "", "eva@OTHER@example.org": ""} {
		got, ok := d.Alias(login)
		require.Equal(t, want, got, login)
		require.Equal(t, want != "", ok, login)
	}
}

func TestNew_InvalidIdentitySettings(t *testing.T) {
	cfg := testConfig("ACME")
	cfg.IDAttribute, cfg.LoginDomains = "a)(b", []string{"@example.org"}
	_, err := kioscldap.New(cfg, logger(t))
	require.ErrorContains(t, err, "ID_ATTRIBUTE")
	require.ErrorContains(t, err, "LOGIN_DOMAINS")
}

func TestNormalDN_RefusesInvalidUTF8(t *testing.T) {
	for _, dn := range []string{"cn=m\xe4use,dc=test", `cn=m\e4use,dc=test`} {
		_, err := kioscldap.NormalDN(dn)
		require.Error(t, err, "%q", dn)
	}
}
