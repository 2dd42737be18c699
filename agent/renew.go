package agent

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
)

const (
	// renewLook bounds the wait for the next renewal, because a machine that slept wakes up with old timers; renewRetry
	// is the wait after one that failed.
	renewLook  = time.Hour
	renewRetry = 5 * time.Second
	// renewTimeout bounds one manager's answer.
	renewTimeout = 30 * time.Second
)

var errNobody = errors.New("no manager is connected")

// trust is what managers have told last of the cluster's CAs.
type trust struct {
	mu         sync.Mutex
	cas        [][]byte // in DER; empty for nothing yet
	generation int      // of the first of cas

	changed chan struct{} // has a value when a manager has told any
}

// tell notes what a manager has told, unless another one has told of a later authority: then this one is behind, and
// its word may have been on its way for longer.
func (t *trust) tell(cas *wire.CAs) error {
	if len(cas.Certificates) == 0 {
		return errors.New("the manager sent no CA certificate")
	}
	first, err := x509.ParseCertificate(cas.Certificates[0])
	if err != nil {
		return fmt.Errorf("reading the manager's CA certificate: %w", err)
	}
	t.mu.Lock()
	if generation := pki.Generation(first); generation >= t.generation {
		t.cas, t.generation = cas.Certificates, generation
	}
	t.mu.Unlock()
	select {
	case t.changed <- struct{}{}:
	default:
	}
	return nil
}

// told returns what tell has noted.
func (t *trust) told() (cas [][]byte, generation int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cas, t.generation
}

// renew keeps the certificate young, and of the CA that issues certificates now, until ctx ends.
func (a *Agent) renew(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-a.trust.changed:
		case <-ctx.Done():
			return
		}
		wait := backoff.Jitter(renewRetry)
		if err := a.keepCertificate(ctx); err == nil {
			wait = max(time.Until(a.cfg.Credentials.Identity().RenewAt()), wait)
		} else if ctx.Err() == nil {
			a.logger.Warn("cannot renew the certificate; retrying", "error", err)
		}
		timer.Reset(min(wait, renewLook))
	}
}

// keepCertificate trusts the CAs that managers have told, and has a young certificate of the first one.
func (a *Agent) keepCertificate(ctx context.Context) error {
	defer a.tellTrust()
	cas, own, now := a.toldCAs(), a.cfg.Credentials.Identity(), time.Now()
	if issuer := own.CAs[0].Raw; !bytes.Equal(cas[0], issuer) || !own.Valid(now) || !now.Before(own.RenewAt()) {
		// The next one must be trusted first, and the present one for as long as the certificate is of it.
		if err := a.trustCAs(append(slices.Clip(cas), issuer)); err != nil {
			return err
		}
		if err := a.renewOnce(ctx, cas[0]); err != nil {
			return err
		}
		a.logger.Info("renewed the certificate")
	}
	return a.trustCAs(cas)
}

// toldCAs are the authorities that managers have told last, in DER. They are those that this agent trusts already where
// nobody has told any, and where the first one is older than that of this agent's certificate: then a manager that is
// behind has.
func (a *Agent) toldCAs() [][]byte {
	own := a.cfg.Credentials.Identity()
	if cas, generation := a.trust.told(); generation >= pki.Generation(own.CAs[0]) {
		return cas
	}
	return own.Roots()
}

// trustCAs makes these the authorities that count.
func (a *Agent) trustCAs(cas [][]byte) error {
	own := a.cfg.Credentials.Identity()
	next, err := own.Trusting(cas...)
	if err != nil || slices.EqualFunc(own.CAs, next.CAs, (*x509.Certificate).Equal) {
		return err
	}
	return a.use(next)
}

// use makes a changed identity that of this agent, on disk first.
func (a *Agent) use(id pki.Identity) error {
	if err := id.Save(a.cfg.Dir); err != nil {
		return err
	}
	return a.cfg.Credentials.Replace(id)
}

// tellTrust tells managers how this agent stands by what they have told it.
func (a *Agent) tellTrust() {
	own := a.cfg.Credentials.Identity()
	msg := &wire.Trusting{Until: own.Certificate.Leaf.NotAfter}
	for _, ca := range own.CAs {
		sum := pki.Fingerprint(ca)
		msg.CAs = append(msg.CAs, sum[:])
	}
	for _, l := range a.conns.all() {
		if l.hears.Load() {
			l.write(msg) // a session on which this fails has ended, or is about to
		}
	}
}

// renewOnce asks one manager after the other for a certificate of an authority.
func (a *Agent) renewOnce(ctx context.Context, ca []byte) error {
	err := errNobody
	for _, l := range a.conns.all() {
		if err = l.renew(ctx, ca); err == nil {
			return nil
		}
	}
	return err
}

func (l *managerConn) renew(ctx context.Context, ca []byte) error {
	identity := l.agent.cfg.Credentials.Identity()
	csr, err := identity.Request()
	if err != nil {
		return err
	}
	select {
	case <-l.renewed: // a late answer to an earlier request
	default:
	}
	if err := l.write(&wire.RenewRequest{CSR: csr}); err != nil {
		return err
	}
	timer := time.NewTimer(renewTimeout)
	defer timer.Stop()
	select {
	case answer := <-l.renewed:
		if answer.Refused != "" {
			return errors.New(answer.Refused)
		}
		renewed, err := identity.Renewed(answer.Certificate)
		if err != nil {
			return err
		}
		if !bytes.Equal(renewed.CAs[0].Raw, ca) {
			return errors.New("the manager has not caught up and still signs with the old certificate authority")
		}
		if !renewed.Valid(time.Now()) { // no other manager would let this agent in
			return errors.New("this machine's clock differs from the manager's")
		}
		return l.agent.use(renewed)
	case <-timer.C:
		return errors.New("the manager did not respond in time")
	case <-l.session.Done():
		return l.session.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}
