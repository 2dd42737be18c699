package rsconnect_test

import (
	"crypto"
	"crypto/md5"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"math/big"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/rsconnect"
	"kiosc/manager/service"
	"kiosc/manager/service/people"
)

var clientKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

var b64 = base64.StdEncoding.EncodeToString

// signingClient acts like R's rsconnect after connectUser.
type signingClient struct {
	*managertest.Site
	key                 *rsa.PrivateKey
	id, project, cookie string
}

func newSigningClient(t *testing.T) *signingClient {
	s := newSite(t)
	key, err := clientKey()
	require.NoError(t, err)
	return &signingClient{Site: s, key: key, id: "T0123456789abcdef0123456789abcdef", project: s.Project}
}

func encodeKey(t *testing.T, key *rsa.PublicKey) string {
	der, err := x509.MarshalPKIXPublicKey(key)
	require.NoError(t, err)
	return b64(der)
}

// keyOfSize has no private key.
func keyOfSize(bits int) *rsa.PublicKey {
	return &rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), bits-1, 1), E: 1<<31 - 1}
}

func (c *signingClient) path(route string) string {
	return rsconnect.Prefix + c.project + "/__api__/" + route
}

func (c *signingClient) expect(status int, text, method, route, body string, h http.Header) (*http.Response, string) {
	c.T.Helper()
	got, out, err := c.Send(method, c.path(route), strings.NewReader(body), h)
	require.NoError(c.T, err)
	require.Equal(c.T, status, got.StatusCode, out)
	require.Contains(c.T, out, text)
	return got, out
}

func loginBody(id, key string) string {
	return `{"token":"` + id + `","public_key":"` + key + `","user_id":0}`
}

// start returns the sealed request.
func (c *signingClient) start() string {
	got, body := c.expect(200, "", "POST", "tokens", loginBody(c.id, encodeKey(c.T, &c.key.PublicKey)),
		http.Header{"X-Auth-Token": {"anonymous-access"}, "X-Forwarded-For": {"192.0.2.1"}})
	var out map[string]string
	require.NoError(c.T, json.Unmarshal([]byte(body), &out))
	c.cookie, _, _ = strings.Cut(got.Header.Get("Set-Cookie"), ";")
	_, request, _ := strings.Cut(out["token_claim_url"], people.DeviceLoginPath)
	return request
}

func (c *signingClient) user(name string) auth.Actor {
	a, err := c.Service.People.BySession(c.Sessions[name])
	require.NoError(c.T, err)
	return a
}

func (c *signingClient) decide(name, request string, approve bool) error {
	return c.Service.People.DecideDeviceLogin(c.T.Context(), c.user(name), request, approve)
}

func (c *signingClient) sign(method, route, body string, at time.Time) http.Header {
	date, sum := at.UTC().Format(http.TimeFormat), md5.Sum([]byte(body))
	digest := sha1.Sum([]byte(method + "\n" + c.path(route) + "\n" + date + "\n" + b64(sum[:])))
	signature, err := rsa.SignPKCS1v15(nil, c.key, crypto.SHA1, digest[:])
	require.NoError(c.T, err)
	return http.Header{
		"Date":               {date},
		"X-Auth-Token":       {c.id},
		"X-Auth-Signature":   {b64(signature)},
		"X-Content-Checksum": {b64(sum[:])},
		"Cookie":             {c.cookie},
	}
}

func (c *signingClient) poll(status int, text string) {
	c.T.Helper()
	got, _ := c.expect(status, text, "GET", "users/current", "", c.sign("GET", "users/current", "", time.Now()))
	if got.Header.Get("Set-Cookie") != "" {
		c.cookie = ""
	}
}

func TestKeyLogin_WorksFromApprovalToRevocation(t *testing.T) {
	c := newSigningClient(t)
	before := c.Service.Site.Applied()
	request := c.start()
	c.poll(401, "not approved")
	require.Equal(t, before, c.Service.Site.Applied(), "anonymous requests store nothing")
	require.Equal(t, fault.NotFound, fault.CodeOf(c.decide("outsider", request, true)))
	require.Equal(t, fault.Forbidden, fault.CodeOf(c.decide("guest", request, true)))
	require.NoError(t, c.decide("contributor", request, true))
	require.ErrorIs(t, c.decide("owner", request, true), state.ErrDeviceLoginOver)
	c.poll(200, `"username":"contributor"`)
	c.poll(200, `"username":"contributor"`) // an immediate repetition is not a replay

	tokens, err := c.Service.People.TokensOf(c.user("root"), "contributor")
	require.NoError(t, err)
	require.Len(t, tokens, 1)
	require.Equal(t, []string{"RStudio (192.0.2.1)", "publish", c.Project},
		[]string{tokens[0].Name, tokens[0].Scope, tokens[0].Project})
	require.NoError(t, c.Service.People.DeleteToken(t.Context(), c.user("contributor"), tokens[0].ID))
	c.poll(401, "was deleted")
}

func TestKeyLogin_DenialEndsPolling(t *testing.T) {
	c := newSigningClient(t)
	require.NoError(t, c.decide("owner", c.start(), false))
	c.poll(403, "denied")
}

func TestKeyLogin_CannotReplaceAToken(t *testing.T) {
	c := newSigningClient(t)
	require.NoError(t, c.decide("contributor", c.start(), true))
	c.poll(200, "contributor") // takes a second, so the next request has another deadline
	require.ErrorContains(t, c.decide("owner", c.start(), true), "already exists")
	c.poll(200, "contributor")
}

func TestKeyLogin_ValidatesItsInput(t *testing.T) {
	c := newSigningClient(t)
	for _, key := range []string{"", "%", b64([]byte("text")), encodeKey(t, keyOfSize(2047)),
		encodeKey(t, keyOfSize(4097)), encodeKey(t, &rsa.PublicKey{N: c.key.N, E: 1})} {
		c.expect(400, "2048 to 4096", "POST", "tokens", loginBody(c.id, key), http.Header{})
	}
	for _, id := range []string{"", "a b c d e", strings.Repeat("a", 129)} {
		c.expect(400, "token ID", "POST", "tokens", loginBody(id, encodeKey(t, &c.key.PublicKey)), http.Header{})
	}
	c.project = uuid.NewString() // looks like any other until a user opens the page
	request := c.start()
	c.poll(401, "not approved")
	require.Equal(t, fault.NotFound, fault.CodeOf(c.decide("root", request, true)))
}

func TestKeyLogin_NeedsLevel7(t *testing.T) {
	s := managertest.New(t, service.Config{})
	s.Level = state.ReleaseA3110a68
	s.Bootstrap()
	_, _, err := s.Service.People.StartKeyLogin(
		people.KeyLoginInput{Project: uuid.NewString(), ID: "T01234567", PublicKey: encodeKey(t, keyOfSize(2048))}, "")
	require.ErrorIs(t, err, consensus.ErrTooEarly)
}

func TestSignature_RejectsReplayedStaleAndForeignRequests(t *testing.T) {
	c := newSigningClient(t)
	require.NoError(t, c.decide("contributor", c.start(), true))
	const route = "users/current"
	h := c.sign("GET", route, "", time.Now().Add(-4*time.Minute))
	c.expect(401, "not valid", "GET", "v1/user", "", h)
	c.expect(200, "", "GET", route, "", h)
	c.expect(401, "already received", "GET", route, "", h)
	c.expect(401, "already received", "GET", route+"?a=1", "", h)
	respelled := []byte(h.Get("X-Auth-Signature"))
	respelled[len(respelled)-3]++ // its last four bits are padding
	h.Set("X-Auth-Signature", string(respelled))
	c.expect(401, "already received", "GET", route, "", h)

	for _, skew := range []time.Duration{-6 * time.Minute, 6 * time.Minute} {
		c.expect(403, "clock", "GET", route, "", c.sign("GET", route, "", time.Now().Add(skew)))
	}
	for _, name := range []string{"Date", "X-Auth-Signature", "X-Content-Checksum"} {
		h := c.sign("GET", route, "", time.Now())
		h.Set(name, "?")
		c.expect(400, "malformed", "GET", route, "", h)
	}

	c.expect(401, "invalid", "GET", route, "", http.Header{"Authorization": {"Key " + c.id}})
	_, _, err := c.Service.People.ByHash(auth.HashKeyID(c.Project, c.id), true)
	require.ErrorIs(t, err, people.ErrNotLoggedIn)

	c.project = uuid.NewString()
	c.Do(&state.ProjectCreated{
		Owner:   c.Users["contributor"],
		Project: state.Project{ID: c.project, Title: "Rats", Type: state.TypeProject},
	})
	c.poll(401, "not valid")
}

func TestSignature_FollowsTheUsersRoleAndAccount(t *testing.T) {
	c := newSigningClient(t)
	require.NoError(t, c.decide("contributor", c.start(), true))
	c.Do(&state.RoleAssigned{ID: uuid.NewString(), Project: c.Project, User: c.Users["contributor"], Role: state.Guest})
	c.poll(403, "Your role")
	c.Do(&state.UserChanged{ID: c.Users["contributor"], Active: new(false)})
	c.poll(401, "deactivated")
}

func TestSignature_ChecksumCoversTheBody(t *testing.T) {
	c := newSigningClient(t)
	body := loginBody(c.id, encodeKey(t, &c.key.PublicKey))
	h := c.sign("POST", "tokens", body, time.Now())
	c.expect(200, "token_claim_url", "POST", "tokens", body, h)
	for _, changed := range []string{"", body + " ", strings.Replace(body, "T0", "T1", 1)} {
		c.expect(400, "checksum", "POST", "tokens", changed, h)
	}
}

func TestPublishScope_IsNotForTokensWithASecret(t *testing.T) {
	s := managertest.New(t, service.Config{})
	s.Fill()
	in := people.TokenInput{Scope: state.ScopePublish, Project: s.Project}
	_, err := s.Service.People.CreateTokenOf(t.Context(), auth.Operator(), "owner", in)
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
	for _, right := range []auth.Right{auth.ProxyContainer, auth.DeleteContainer, auth.StopContainer, auth.ViewFiles,
		auth.ShareApp, auth.ExportVolume, auth.ManageTokens, auth.Administer} {
		require.False(t, auth.InScope(state.ScopePublish, right), right)
	}
}
