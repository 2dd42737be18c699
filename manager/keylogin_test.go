package manager_test

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"math/big"
	"net/url"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
)

// The largest key and the longest address give the longest approval URL.
func TestKeyLogin_SurvivesSingleSignOn(t *testing.T) {
	t.Parallel()
	p := provider(t)
	n := one(t, p, people.GroupRules{})
	key, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 4095, 1), E: 1<<31 - 1})
	require.NoError(t, err)
	project := uuid.NewString()
	request, _, err := n.m.Service().People.StartKeyLogin(
		people.KeyLoginInput{Project: project, ID: "T01234567", PublicKey: base64.StdEncoding.EncodeToString(key)},
		"2001:db8f:ffff:ffff:ffff:ffff:ffff:ffff")
	require.NoError(t, err)
	page := people.DeviceLoginPath + request

	b := newBrowser(t, n)
	require.Equal(t, siteURL+"/login/?next="+url.QueryEscape(page), b.led(siteURL+page))
	require.Equal(t, siteURL+page, b.openID(p, page, "ana@EXAMPLE"))
	got, _ := b.send("GET", siteURL+page, nil)
	require.Equal(t, 404, got.StatusCode)

	ana := n.actor("ana@EXAMPLE")
	require.NoError(t, n.m.Propose(t.Context(), &state.ProjectCreated{
		Owner:   ana.User.ID,
		Project: state.Project{ID: project, Title: "<Mice>", Type: state.TypeProject},
	}))
	_, body := b.send("GET", siteURL+page, nil)
	for _, shown := range []string{"&lt;Mice&gt;", "Only publishing", "2001:db8f:", "different IP address"} {
		require.Contains(t, body, shown)
	}
	form := url.Values{"decision": {"approve"}, "csrf_token": {auth.CSRFToken(b.session())}}
	got, _ = b.send("POST", siteURL+page, form)
	require.Equal(t, 400, got.StatusCode, "the checkbox is required")
	form.Set("confirmed", "true")
	got, _ = b.send("POST", siteURL+page, form)
	require.Equal(t, "/tokens/", got.Header.Get("Location"))
	_, body = b.send("GET", siteURL+"/tokens/", nil)
	require.Contains(t, body, "publish, in &lt;Mice&gt;")
}
