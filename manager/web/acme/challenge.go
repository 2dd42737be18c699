package acme

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"golang.org/x/crypto/acme"
)

// The kinds of challenges by which a CA makes sure that a name is the site's.
const (
	overHTTP = "http-01"     // it reads an answer over plain HTTP
	overTLS  = "tls-alpn-01" // it is shown a certificate with the answer
	overDNS  = "dns-01"      // it looks up a DNS record
)

// kinds are those that can be answered, the preferred one first. Without DNS the two others take turns after a failure:
// perhaps only one of the ports is open to the CA.
func (c *Manager) kinds(failures int) []string {
	switch {
	case c.cfg.Hook != "":
		return []string{overDNS}
	case !c.cfg.PlainHTTP:
		return []string{overTLS}
	case failures%2 == 0:
		return []string{overHTTP, overTLS}
	}
	return []string{overTLS, overHTTP}
}

// prove answers a challenge for a name, unless that was done before. All managers know the answer before the CA asks.
func (c *Manager) prove(ctx context.Context, client *acme.Client, name, orderURL, url string, failures int) error {
	z, err := client.GetAuthorization(ctx, url)
	if err != nil || z.Status == acme.StatusValid {
		return err
	}
	one := choose(z.Challenges, c.kinds(failures))
	if one == nil {
		return errors.New("the CA requires a DNS challenge; set KIOSC_ACME_DNS_HOOK to a script that creates the TXT " +
			"record")
	}
	if err := c.change(ctx, nil, func(r *record) error {
		if !r.has(name, orderURL) {
			return errElsewhere
		}
		r.Certificates[name].Order.Type, r.Certificates[name].Order.Token = one.Type, one.Token
		return nil
	}); err != nil {
		return err
	}
	if one.Type == overDNS {
		value, err := client.DNS01ChallengeRecord(one.Token)
		if err != nil {
			return err
		}
		at := "_acme-challenge." + z.Identifier.Value + "."
		if err := c.runHook(ctx, "present", at, value); err != nil {
			return err
		}
		defer c.cleanUp(ctx, at, value)
	}
	if one.Status == acme.StatusPending {
		if _, err := client.Accept(ctx, one); err != nil {
			return err
		}
	}
	_, err = client.WaitAuthorization(ctx, url)
	return err
}

// hookWait is how long the hook's children may hold its output after its end.
const hookWait = time.Second

// runHook has the operator's program set or remove a TXT record. It is called as lego calls programs.
func (c *Manager) runHook(ctx context.Context, action, at, value string) error {
	cmd := exec.CommandContext(ctx, c.cfg.Hook, action, at, value)
	cmd.WaitDelay = hookWait
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s %s: %w: %s", c.cfg.Hook, action, at, err, out[max(0, len(out)-maxReason):])
	}
	return nil
}

func (c *Manager) cleanUp(ctx context.Context, at, value string) {
	if err := c.runHook(ctx, "cleanup", at, value); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("removing a DNS challenge record failed", "name", at, "error", err)
	}
}

// HTTPAnswer is what a CA wants to read over plain HTTP under a token; false for a token that is none of an order.
func (c *Manager) HTTPAnswer(ctx context.Context, token string) (answer string, ok bool) {
	client, _, ok := c.challenged(ctx, func(_ string, o *order) bool { return o.Type == overHTTP && o.Token == token })
	if !ok {
		return "", false
	}
	answer, err := client.HTTP01ChallengeResponse(token)
	return answer, err == nil
}

// tlsAnswer is the certificate with which a CA is answered that asks for a name.
func (c *Manager) tlsAnswer(ctx context.Context, name string) (*tls.Certificate, error) {
	client, token, ok := c.challenged(ctx, func(of string, o *order) bool { return o.Type == overTLS && of == name })
	if !ok {
		return nil, errors.New("no ACME challenge is pending for this name")
	}
	answer, err := client.TLSALPN01ChallengeCert(token, name)
	return &answer, err
}

// challenged finds the order to whose challenge an answer is wanted.
func (c *Manager) challenged(ctx context.Context, is func(name string, o *order) bool) (client *acme.Client,
	token string, ok bool) {
	ok = c.await(ctx, func(r *record) bool {
		for name, one := range r.Certificates {
			if one.Order != nil && is(name, one.Order) {
				token = one.Order.Token
				var err error
				client, err = c.newClient(r.Account)
				return err == nil
			}
		}
		return false
	})
	return client, token, ok
}
