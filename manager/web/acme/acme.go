// Package acme obtains and renews the web port's certificates from a certificate authority (CA) through ACME.
//
// The account, pending orders, challenge responses, certificates and keys are one sealed value in the state. Only the
// leader contacts the CA; every manager responds to challenges and serves the certificates. The package opens no port.
//
// Invariants:
//   - Each step of an order is committed before the next, so a new leader resumes it without duplicate requests.
//   - The backoff after a failure survives leader changes and restarts.
//   - A certificate is served until a newer one exists.
package acme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"

	"kiosc/cluster/consensus"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
)

// Settings are what an operator decides.
type Settings struct {
	// Directory is the address at which the CA says what it offers; empty for no CA.
	Directory string
	// Email is where the CA writes to; empty for nowhere.
	Email string
	// Terms says that the operator accepts the CA's terms of service.
	Terms bool
	// Roots may have signed the certificate of the CA's own server; nil for those of the system.
	Roots *x509.CertPool
	// KeyID and MACKey tie the account to one that the operator has at the CA; empty for none.
	KeyID  string
	MACKey []byte
	// Hook is a program that sets and removes DNS records; empty for none.
	Hook string
	// Profile is a certificate profile that the CA offers; empty for its default.
	Profile string
}

// Config is what a Manager works with.
type Config struct {
	Settings
	// Names are those that certificates are for, one each: the site's first, then perhaps one such as
	// *.apps.example.org.
	Names []string
	// PlainHTTP tells whether this manager answers over plain HTTP, too.
	PlainHTTP bool
	Node      *consensus.Node
	Keys      *pki.Keyring
	Version   string
	Logger    *slog.Logger
}

// Manager holds safe for use by many goroutines.
type Manager struct {
	cfg   Config
	store *state.Store
	http  *http.Client // to the CA
	last  atomic.Pointer[view]

	mu          sync.Mutex
	suggestions map[string]suggestion // by name
}

// New returns a Manager.
func New(cfg Config) *Manager {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: cfg.Roots}
	c := &Manager{
		cfg:         cfg,
		store:       cfg.Node.Store(),
		suggestions: make(map[string]suggestion),
		http:        &http.Client{Transport: transport, Timeout: requestTimeout},
	}
	c.last.Store(&view{})
	return c
}

// view is what the state has, opened.
type view struct {
	record
	sealed []byte
	shown  map[string]*tls.Certificate // by their names
}

// now is the view of the present state. Where that can't be opened, because this manager has yet to get the key, the
// last one goes on.
func (c *Manager) now() *view {
	v, err := c.read()
	if err != nil {
		c.cfg.Logger.Warn("loading the stored TLS certificates failed; the previous ones remain in use", "error", err)
	}
	return v
}

// read returns the last view together with an error.
func (c *Manager) read() (*view, error) {
	last := c.last.Load()
	var sealed []byte
	if err := c.store.View(func(tx *state.Tx) error {
		sealed = tx.ManagerSecret(secretName)
		return nil
	}); err != nil {
		return last, err
	}
	if string(sealed) == string(last.sealed) {
		return last, nil
	}
	if _, has := c.cfg.Keys.Keys().Find(pki.SealedWith(sealed)); !has && len(sealed) > 0 {
		return last, errNoKey
	}
	next := &view{sealed: sealed, shown: make(map[string]*tls.Certificate)}
	if err := next.open(c.cfg.Keys); err != nil && len(sealed) > 0 {
		c.cfg.Logger.Error("the stored TLS certificates are corrupt and will be replaced",
			"error", err)
	}
	c.last.Store(next)
	return next, nil
}

var errNoKey = errors.New("this manager does not have the cluster key that encrypts the certificates")

func (v *view) open(keys *pki.Keyring) error {
	plain, err := keys.Open(v.sealed, state.ManagerSecretContext(secretName))
	if err == nil {
		err = json.Unmarshal(plain, &v.record)
	}
	for name, one := range v.Certificates {
		if shown, err := one.parse(); err == nil {
			v.shown[name] = shown
		}
	}
	return err
}

// Get returns the certificate for a new connection, or the answer to a CA that asks over it; nil for none.
func (c *Manager) Get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	name := strings.ToLower(hello.ServerName)
	if len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == acme.ALPNProto {
		return c.tlsAnswer(hello.Context(), name)
	}
	shown := c.now().shown
	if one := shown[name]; one != nil {
		return one, nil
	}
	if _, domain, ok := strings.Cut(name, "."); ok && shown["*."+domain] != nil {
		return shown["*."+domain], nil
	}
	return shown[c.cfg.Names[0]], nil
}

// Ends is when the first of the certificates expires; the zero time where one is missing.
func (c *Manager) Ends() (first time.Time) {
	shown := c.now().shown
	for i, name := range c.cfg.Names {
		if shown[name] == nil {
			return time.Time{}
		}
		if end := shown[name].Leaf.NotAfter; i == 0 || end.Before(first) {
			first = end
		}
	}
	return first
}

// Warnings are the leader's sentences for operators about certificates that it can't get, from the first failure on.
// Why that is, the task says that renews them. nil has none.
func (c *Manager) Warnings(now time.Time) (list []msg.Text) {
	if c == nil || !c.cfg.Node.Leading() {
		return nil
	}
	v := c.now()
	for _, name := range c.cfg.Names {
		switch shown, one := v.shown[name], v.Certificates[name]; {
		case shown == nil:
			list = append(list, msg.New("No TLS certificate has been issued for %s yet, so browsers show a warning. "+
				"%s", name, whyNot))
		case now.After(shown.Leaf.NotAfter):
			list = append(list, msg.New("The certificate for %s expired on %s, and browsers reject it. %s", name,
				msg.Time(shown.Leaf.NotAfter, time.DateOnly), whyNot))
		case one.Failures > 0 || now.After(late(shown.Leaf)):
			list = append(list, msg.New("The certificate for %s could not be renewed. It expires on %s. %s", name,
				msg.Moment(shown.Leaf.NotAfter), whyNot))
		}
	}
	return list
}

// Pending reports whether a name has no certificate yet. It is false for a nil Manager.
func (c *Manager) Pending() bool {
	if c == nil {
		return false
	}
	v := c.now()
	for _, name := range c.cfg.Names {
		if v.shown[name] == nil {
			return true
		}
	}
	return false
}

// whyNot leads to what the CA has said.
const whyNot msg.Text = "Run \"kiosc task run " + TaskName + "\" to retry and see the error."

// renewAt is when two thirds of a certificate's life are over, as CAs ask for.
func renewAt(c *x509.Certificate) time.Time {
	return c.NotBefore.Add(c.NotAfter.Sub(c.NotBefore) * 2 / 3)
}

// late is when a certificate should have been renewed for long.
func late(c *x509.Certificate) time.Time {
	return c.NotAfter.Add(-c.NotAfter.Sub(c.NotBefore) / 4)
}

// await calls find until it returns true, for as long as a manager may be behind the leader.
func (c *Manager) await(ctx context.Context, find func(*record) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, behind)
	defer cancel()
	tick := time.NewTicker(behind / 50)
	defer tick.Stop()
	for !find(&c.now().record) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// behind is how long a manager that the CA asks waits for what the leader has begun.
const behind = 3 * time.Second
