package acme

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/crypto/acme"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
)

const (
	tooMany = http.StatusTooManyRequests
	// requestTimeout bounds a request to the CA. One whose nonce was too old, or that the CA could not take for a
	// moment, is repeated up to repeats times.
	requestTimeout = 30 * time.Second
	repeats        = 5
	// maxRepeatDelay is the longest Retry-After that is awaited within an attempt.
	maxRepeatDelay = 10 * time.Second
)

var errElsewhere = fault.New(fault.Conflict, "Another manager has taken over the certificate renewal.")

// newClient speaks to the CA as an account that may be yet to be made.
func (c *Manager) newClient(a account) (*acme.Client, error) {
	key, err := parseKey(a.Key)
	if err != nil {
		return nil, err
	}
	return &acme.Client{
		Key:          key,
		KID:          acme.KeyID(a.URL),
		DirectoryURL: a.Directory,
		HTTPClient:   c.http,
		UserAgent:    "kiosc/" + c.cfg.Version,
		RetryBackoff: func(n int, _ *http.Request, answer *http.Response) time.Duration {
			asked := retryAfter(answer.Header)
			if n > repeats || answer.StatusCode == tooMany || asked > maxRepeatDelay {
				return 0
			}
			return max(asked, backoff.Policy{First: 200 * time.Millisecond, Max: maxRepeatDelay}.Delay(n))
		},
	}, nil
}

// enter returns a client with an account at the CA, which it makes if there is none.
func (c *Manager) enter(ctx context.Context) (*acme.Client, error) {
	a := c.now().Account
	client, err := c.newClient(a)
	if err != nil || a.URL != "" && a.Email == c.cfg.Email {
		return client, err
	}
	wanted := new(acme.Account)
	if c.cfg.KeyID != "" {
		wanted.ExternalAccountBinding = &acme.ExternalAccountBinding{KID: c.cfg.KeyID, Key: c.cfg.MACKey}
	}
	if c.cfg.Email != "" {
		wanted.Contact = []string{"mailto:" + c.cfg.Email}
	}
	if a.URL != "" {
		_, err = client.UpdateReg(ctx, wanted)
	} else if err = c.mayRegister(ctx, client); err == nil {
		_, err = client.Register(ctx, wanted, func(string) bool { return c.cfg.Terms })
	}
	if err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) { // made by a leader that has died since
		return nil, err
	}
	return client, c.change(ctx, nil, func(r *record) error {
		if string(r.Account.Key) != string(a.Key) {
			return errElsewhere
		}
		r.Account.URL, r.Account.Email = string(client.KID), c.cfg.Email
		return nil
	})
}

// mayRegister says what the CA asks for and the operator has not given.
func (c *Manager) mayRegister(ctx context.Context, client *acme.Client) error {
	directory, err := client.Discover(ctx)
	switch {
	case err != nil:
		return err
	case directory.Terms != "" && !c.cfg.Terms:
		return errors.New("the CA has terms of service at " + directory.Terms + "; read them and set " +
			"KIOSC_ACME_ACCEPT_TERMS")
	case directory.ExternalAccountRequired && c.cfg.KeyID == "":
		return errors.New("the CA requires external account binding; set KIOSC_ACME_EAB_KEY_ID and KIOSC_ACME_EAB_KEY")
	}
	return nil
}

// obtain gets a certificate from the CA, in as many steps as are left, and returns until when it is valid.
func (c *Manager) obtain(ctx context.Context, name string, failures int) (end time.Time, err error) {
	client, err := c.enter(ctx)
	if err != nil {
		return end, err
	}
	mine, err := c.order(ctx, client, name)
	if err != nil {
		return end, err
	}
	at, err := client.GetOrder(ctx, mine.URL)
	if err != nil {
		return end, err
	}
	if at.Status == acme.StatusPending {
		for _, url := range at.AuthzURLs {
			if err := c.prove(ctx, client, name, mine.URL, url, failures); err != nil {
				return end, err
			}
		}
	}
	if at, err = client.WaitOrder(ctx, mine.URL); err != nil {
		return end, err
	}
	chain, err := finish(ctx, client, at, name, mine.Key)
	if err != nil {
		return end, err
	}
	return c.take(ctx, name, mine, chain)
}

// order returns the one that is under way, or asks for one.
func (c *Manager) order(ctx context.Context, client *acme.Client, name string) (*order, error) {
	if one := c.now().Certificates[name]; one != nil && one.Order != nil {
		return one.Order, nil
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	var options []acme.OrderOption
	if c.cfg.Profile != "" {
		options = append(options, acme.WithOrderIssuanceProfile(acme.ProfileName(c.cfg.Profile)))
	}
	made, err := client.AuthorizeOrder(ctx, acme.DomainIDs(name), options...)
	if err != nil {
		return nil, err
	}
	mine := &order{URL: made.URI, Sealer: c.sealer(), Key: key, Profile: c.cfg.Profile}
	return mine, c.change(ctx, nil, func(r *record) error {
		one := r.Certificates[name]
		if one == nil || one.Order != nil {
			return errElsewhere
		}
		one.Order = mine
		return nil
	})
}

// finish has the CA issue the certificate, unless it has done so for a leader before this one.
func finish(ctx context.Context, client *acme.Client, at *acme.Order, name string, key []byte) ([][]byte, error) {
	if at.Status == acme.StatusValid {
		return client.FetchCert(ctx, at.CertURL, true)
	}
	private, err := parseKey(key)
	if err != nil {
		return nil, err
	}
	template := &x509.CertificateRequest{DNSNames: []string{name}}
	request, err := x509.CreateCertificateRequest(rand.Reader, template, private)
	if err != nil {
		return nil, fmt.Errorf("requesting a certificate: %w", err)
	}
	chain, _, err := client.CreateCertFromOrder(ctx, at, request, true)
	return chain, err
}

// take puts a new certificate into the place of the old one.
func (c *Manager) take(ctx context.Context, name string, mine *order, chain [][]byte) (end time.Time, err error) {
	next := &certificate{
		Directory: c.cfg.Directory,
		Sealer:    mine.Sealer,
		Chain:     chain,
		Key:       mine.Key,
		Profile:   mine.Profile,
	}
	shown, err := next.parse()
	if err == nil {
		err = shown.Leaf.VerifyHostname(name)
	}
	if err != nil {
		return end, fmt.Errorf("the CA issued an unusable certificate: %w", err)
	}
	end = shown.Leaf.NotAfter
	err = c.change(ctx, obtained(name, end), func(r *record) error {
		if !r.has(name, mine.URL) {
			return errElsewhere
		}
		r.Certificates[name] = next
		return nil
	})
	if err == nil {
		// A CA that declares every certificate due must not cause an order at each run of the task.
		c.remember(name, suggestion{id: certificateID(shown.Leaf), nextPoll: time.Now().Add(defaultPoll)})
		c.cfg.Logger.Info("new TLS certificate obtained", "name", name, "until", end)
	}
	return end, err
}

// has tells whether the order for a name is this one still.
func (r *record) has(name, orderURL string) bool {
	one := r.Certificates[name]
	return one != nil && one.Order != nil && one.Order.URL == orderURL
}

// choose returns the first challenge of the kinds that this manager can answer, in the order in which they are tried.
func choose(offered []*acme.Challenge, kinds []string) *acme.Challenge {
	for _, kind := range kinds {
		if i := slices.IndexFunc(offered, func(one *acme.Challenge) bool { return one.Type == kind }); i >= 0 {
			return offered[i]
		}
	}
	return nil
}
