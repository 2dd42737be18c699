// Package openid is an OpenID provider for tests, on a port of this machine. Its users are the test's, and it has a
// page on which they log in. It takes the authorization code flow with PKCE alone, and refuses what the standard has it
// refuse.
package openid

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"html/template"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"
)

// What the provider knows Kiosc by.
const (
	ClientID = "kiosc"
	Secret   = "the secret of kiosc"
)

// Password is every user's.
const Password = "a password of the provider"

// User is somebody whom the provider knows. The claim preferred_username has the name, groups the groups.
type User struct {
	ID, Name, First, Last, Email string
	Groups                       []string
}

// Provider is one provider. Its methods may be called while it serves.
type Provider struct {
	// Issuer is its address.
	Issuer string
	// InToken has the ID token say everything; else only the user information does. It is set before the first login.
	InToken bool

	server *httptest.Server
	keys   jose.JSONWebKeySet
	signer jose.Signer

	mu        sync.Mutex
	noInfo    bool
	session   string
	users     map[string]User // by id
	redirects []string
	logins    map[string]url.Values // what Kiosc has asked for, by the id of the login page
	codes     map[string]login
	tokens    map[string]string // the user's id by access token
}

// login is one that has ended well, for which there is a code.
type login struct {
	asked url.Values
	user  string // id
}

// key signs for all providers of a test program.
var key = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// Start starts a provider that ends with the test.
func Start(t testing.TB) *Provider {
	t.Helper()
	private, err := key()
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{
		Algorithm: jose.RS256,
		Key:       jose.JSONWebKey{Key: private, KeyID: "1"},
	}, nil)
	require.NoError(t, err)
	p := &Provider{
		signer: signer,
		keys: jose.JSONWebKeySet{
			Keys: []jose.JSONWebKey{{Key: private.Public(), KeyID: "1", Algorithm: "RS256", Use: "sig"}},
		},
		users:  make(map[string]User),
		logins: make(map[string]url.Values),
		codes:  make(map[string]login),
		tokens: make(map[string]string),
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", p.describe)
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, p.keys) })
	mux.HandleFunc("GET /authorize", p.authorize)
	mux.HandleFunc("GET /login", func(w http.ResponseWriter, r *http.Request) { show(w, r.FormValue("id"), "") })
	mux.HandleFunc("POST /login", p.logIn)
	mux.HandleFunc("POST /token", p.token)
	mux.HandleFunc("GET /userinfo", p.information)
	p.server = httptest.NewServer(mux)
	p.Issuer = p.server.URL
	t.Cleanup(p.server.Close)
	return p
}

// Stop ends it at once.
func (p *Provider) Stop() {
	p.server.CloseClientConnections()
	p.server.Close()
}

// Set adds a user, or changes the one of this id.
func (p *Provider) Set(u User) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.users[u.ID] = u
}

// Allow has the provider send people back to an address.
func (p *Provider) Allow(redirect string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.redirects = append(p.redirects, redirect)
}

// BreakUserInfo makes the UserInfo endpoint fail, and puts the user name and an empty group list into ID tokens.
func (p *Provider) BreakUserInfo() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noInfo = true
}

// SetSession sets the session ID of the following logins.
func (p *Provider) SetSession(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.session = id
}

// LogoutToken signs a back-channel logout token. The claims override its defaults.
func (p *Provider) LogoutToken(t testing.TB, claims map[string]any) string {
	t.Helper()
	signed, err := jwt.Signed(p.signer).Claims(map[string]any{
		"iss":    p.Issuer,
		"aud":    ClientID,
		"jti":    rand.Text(),
		"iat":    time.Now().Unix(),
		"exp":    time.Now().Add(time.Minute).Unix(),
		"events": map[string]any{"http://schemas.openid.net/event/backchannel-logout": struct{}{}},
	}).Claims(claims).Serialize()
	require.NoError(t, err)
	return signed
}

func reply(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // the client may have gone
}

func refuse(w http.ResponseWriter, status int, code string) {
	reply(w, status, map[string]string{"error": code})
}

func (p *Provider) describe(w http.ResponseWriter, _ *http.Request) {
	reply(w, http.StatusOK, map[string]any{
		"issuer":                                p.Issuer,
		"authorization_endpoint":                p.Issuer + "/authorize",
		"token_endpoint":                        p.Issuer + "/token",
		"userinfo_endpoint":                     p.Issuer + "/userinfo",
		"end_session_endpoint":                  p.Issuer + "/logout",
		"jwks_uri":                              p.Issuer + "/keys",
		"response_types_supported":              []string{"code"},
		"subject_types_supported":               []string{"public"},
		"id_token_signing_alg_values_supported": []string{"RS256"},
		"token_endpoint_auth_methods_supported": []string{"client_secret_basic", "client_secret_post"},
		"code_challenge_methods_supported":      []string{"S256"},
	})
}

func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked := r.URL.Query()
	if asked.Get("client_id") != ClientID || !slices.Contains(p.redirects, asked.Get("redirect_uri")) ||
		asked.Get("response_type") != "code" || !slices.Contains(strings.Fields(asked.Get("scope")), "openid") ||
		asked.Get("code_challenge_method") != "S256" || asked.Get("code_challenge") == "" {
		refuse(w, http.StatusBadRequest, "invalid_request")
		return
	}
	id := rand.Text()
	p.logins[id] = asked
	http.Redirect(w, r, "/login?id="+id, http.StatusFound)
}

var page = template.Must(template.New("").Parse(`<!doctype html><title>Provider</title>{{.Error}}
<form method="post" action="/login"><input type="hidden" name="id" value="{{.ID}}">
<input id="username" name="username"><input id="password" name="password" type="password">
<button id="login">Log in</button><button id="cancel" name="cancel" value="1">Cancel</button></form>`))

func show(w http.ResponseWriter, id, failure string) {
	_ = page.Execute(w, struct{ ID, Error string }{id, failure}) // the client may have gone
}

func (p *Provider) logIn(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := r.FormValue("id")
	asked := p.logins[id]
	if asked == nil {
		refuse(w, http.StatusBadRequest, "invalid_request")
		return
	}
	said := url.Values{"state": asked["state"]}
	if r.FormValue("cancel") != "" {
		said.Set("error", "access_denied")
		said.Set("error_description", "cancelled")
	} else {
		user := p.named(r.FormValue("username"))
		if user == "" || r.FormValue("password") != Password {
			show(w, id, "wrong name or password")
			return
		}
		code := rand.Text()
		p.codes[code] = login{asked, user}
		said.Set("code", code)
	}
	delete(p.logins, id)
	http.Redirect(w, r, asked.Get("redirect_uri")+"?"+said.Encode(), http.StatusFound)
}

// named is the id of a user; empty for nobody. Its caller holds the lock.
func (p *Provider) named(name string) string {
	for id, u := range p.users {
		if u.Name == name {
			return id
		}
	}
	return ""
}

func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	client, secret, basic := r.BasicAuth()
	client, _ = url.QueryUnescape(client)
	secret, _ = url.QueryUnescape(secret)
	if !basic {
		client, secret = r.PostFormValue("client_id"), r.PostFormValue("client_secret")
	}
	if client != ClientID || secret != Secret {
		refuse(w, http.StatusUnauthorized, "invalid_client")
		return
	}
	code := r.PostFormValue("code")
	l, known := p.codes[code]
	delete(p.codes, code) // counts once
	sum := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
	if !known || r.PostFormValue("grant_type") != "authorization_code" ||
		r.PostFormValue("redirect_uri") != l.asked.Get("redirect_uri") ||
		base64.RawURLEncoding.EncodeToString(sum[:]) != l.asked.Get("code_challenge") {
		refuse(w, http.StatusBadRequest, "invalid_grant")
		return
	}
	access := rand.Text()
	p.tokens[access] = l.user
	half := sha256.Sum256([]byte(access))
	claims := map[string]any{"sub": l.user}
	if p.InToken {
		claims = p.claims(l.user)
	}
	claims["iss"], claims["aud"], claims["nonce"] = p.Issuer, ClientID, l.asked.Get("nonce")
	claims["iat"], claims["exp"] = time.Now().Unix(), time.Now().Add(time.Minute).Unix()
	if p.session != "" {
		claims["sid"] = p.session
	}
	if p.noInfo {
		claims["preferred_username"], claims["groups"] = p.users[l.user].Name, []string{}
	}
	claims["at_hash"] = base64.RawURLEncoding.EncodeToString(half[:len(half)/2])
	signed, err := jwt.Signed(p.signer).Claims(claims).Serialize()
	if err != nil {
		refuse(w, http.StatusInternalServerError, err.Error())
		return
	}
	reply(w, http.StatusOK, map[string]any{"access_token": access, "token_type": "Bearer", "expires_in": 60,
		"id_token": signed})
}

func (p *Provider) information(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	user := p.tokens[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	if user == "" || p.noInfo {
		refuse(w, http.StatusUnauthorized, "invalid_token")
		return
	}
	reply(w, http.StatusOK, p.claims(user))
}

// claims are what the provider says of a user. Its caller holds the lock.
func (p *Provider) claims(id string) map[string]any {
	u := p.users[id]
	said := map[string]any{
		"sub":                id,
		"preferred_username": u.Name,
		"name":               strings.TrimSpace(u.First + " " + u.Last),
		"given_name":         u.First,
		"family_name":        u.Last,
		"email":              u.Email,
		"email_verified":     true,
	}
	if u.Groups != nil {
		said["groups"] = u.Groups
	}
	return said
}
