package acme

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

const (
	// TaskName is that of the periodic task that renews the certificates.
	TaskName = "certificates"
	// Timeout bounds an attempt for one certificate. DNS records need minutes to be seen everywhere.
	Timeout = 15 * time.Minute
	// firstWait is how long the CA is left alone after a failure. It is four times as long after each further one, up
	// to longestWait: CAs allow only a few failures an hour.
	firstWait, longestWait = time.Minute, 12 * time.Hour
	// maxReason is how much of a CA's explanation is kept, in bytes.
	maxReason = 500
)

// Renew gets the certificates that are missing or old. It leaves the CA alone for some time after a failure, unless it
// is to try at once. It is for the leader alone.
func (c *Manager) Renew(ctx context.Context, atOnce bool) (summary msg.Text, err error) {
	if err := c.prepare(ctx); err != nil {
		return "", err
	}
	var valid, wrong []msg.Text
	for _, name := range c.cfg.Names {
		end, err := c.renew(ctx, name, atOnce)
		var known *fault.Error
		switch {
		case errors.As(err, &known):
			wrong = append(wrong, known.Message)
		case err != nil:
			return "", err
		default:
			valid = append(valid, msg.New("%s is valid until %s", name, msg.Time(end, time.DateOnly)))
		}
	}
	if len(wrong) > 0 {
		return "", fault.New(fault.Unavailable, msg.Join(" ", wrong...))
	}
	return msg.Join(", ", valid...), nil
}

// prepare gives the record an account at the CA of now, and the names of now.
func (c *Manager) prepare(ctx context.Context) error {
	v, err := c.read()
	if err != nil {
		return err
	}
	if !c.isForeign(&v.Account) && len(v.Certificates) == len(c.cfg.Names) && !slices.ContainsFunc(
		c.cfg.Names, func(name string) bool { return v.Certificates[name] == nil }) {
		return nil
	}
	key, err := newKey()
	if err != nil {
		return err
	}
	return c.change(ctx, nil, func(r *record) error {
		if c.isForeign(&r.Account) {
			r.Account = account{Directory: c.cfg.Directory, Sealer: c.sealer(), Key: key}
			for _, one := range r.Certificates { // what the CA has said to another account
				one.Order, one.Failures, one.Reason, one.Next = nil, 0, "", time.Time{}
			}
		}
		maps.DeleteFunc(r.Certificates, func(name string, _ *certificate) bool {
			return !slices.Contains(c.cfg.Names, name)
		})
		for _, name := range c.cfg.Names {
			if r.Certificates[name] == nil {
				r.Certificates[name] = new(certificate)
			}
		}
		return nil
	})
}

// sealer is the number of the cluster key that seals now. Whoever replaces it thinks that others have had the old one:
// then what it has sealed is replaced, too.
func (c *Manager) sealer() uint64 { return c.cfg.Keys.Keys()[0].Number() }

// isForeign tells whether an account is to be replaced by a new one. One that is tied to the operator's own can't be
// made anew: some CAs take a key for that once only.
func (c *Manager) isForeign(a *account) bool {
	return a.Directory != c.cfg.Directory || a.Sealer != c.sealer() && c.cfg.KeyID == ""
}

// renew sees to one certificate, and returns until when it is valid. Its error is a *fault.Error where the CA has not
// given one.
func (c *Manager) renew(ctx context.Context, name string, atOnce bool) (end time.Time, err error) {
	v, err := c.read()
	if err != nil {
		return end, err
	}
	one, shown := v.Certificates[name], v.shown[name]
	switch {
	case one == nil:
		return end, errElsewhere
	case shown != nil && !c.outdated(one, shown.Leaf) && !c.suggestsRenewal(ctx, name, shown.Leaf, atOnce):
		return shown.Leaf.NotAfter, nil
	case !atOnce && time.Now().Before(one.Next):
		return end, one.refusal()
	}
	trying, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	end, err = c.obtain(trying, name, one.Failures)
	if err == nil || ctx.Err() != nil || errors.Is(err, errElsewhere) { // another leader goes on from here
		return end, err
	}
	return end, c.note(ctx, name, err)
}

// outdated reports whether a certificate must be renewed regardless of the CA's suggestion. A renewal that has begun
// continues, because a new leader does not know its cause.
func (c *Manager) outdated(one *certificate, leaf *x509.Certificate) bool {
	return one.Directory != c.cfg.Directory || one.Profile != c.cfg.Profile || one.Sealer != c.sealer() ||
		one.Order != nil || one.Failures > 0 || !time.Now().Before(renewAt(leaf))
}

func (c *certificate) refusal() *fault.Error {
	return fault.New(fault.Unavailable, msg.New("%s Kiosc will retry after %s.",
		msg.Stored(c.Reason, msg.Decode(c.ReasonMsg)), msg.Time(c.Next.UTC(), "2006-01-02 15:04 MST")))
}

// note keeps why there is no certificate, and for how long the CA is left alone. It returns that in a sentence.
func (c *Manager) note(ctx context.Context, name string, failure error) error {
	var now certificate
	err := c.change(ctx, nil, func(r *record) error {
		one := r.Certificates[name]
		if one == nil {
			return errElsewhere
		}
		one.Failures++
		text := msg.New("A certificate for %s could not be obtained: %s.", name, reason(failure))
		one.Reason, one.ReasonMsg = text.String(), text.Encode()
		one.Next = timeline.Now().Add(pause(one.Failures, failure))
		if isOver(failure) {
			one.Order = nil
		}
		if isUnknown(failure) {
			r.Account.URL = ""
		}
		now = *one
		return nil
	})
	if err != nil {
		return errors.Join(failure, err)
	}
	c.cfg.Logger.Warn("obtaining a TLS certificate failed", "name", name, "failures", now.Failures,
		"again", now.Next, "error", failure)
	return now.refusal()
}

// pause is how long the CA is left alone after so many failures in a row.
func pause(failures int, last error) time.Duration {
	wait := backoff.Policy{First: firstWait, Max: longestWait, Factor: 4}.Delay(failures)
	var answer *acme.Error
	if errors.As(last, &answer) {
		asked := retryAfter(answer.Header)
		if _, limited := acme.RateLimit(answer); !limited { // only rate limits last for days
			asked = min(asked, longestWait)
		}
		wait = max(wait, asked)
	}
	return wait
}

// retryAfter returns the delay that a response asks for, or 0.
func retryAfter(h http.Header) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(0, time.Until(at))
	}
	return 0
}

// isOver tells whether nothing can come of the order any more.
func isOver(err error) bool {
	var authorization *acme.AuthorizationError
	var order *acme.OrderError
	var answer *acme.Error
	return errors.As(err, &authorization) || errors.As(err, &order) ||
		errors.As(err, &answer) && answer.StatusCode/100 == 4 && answer.StatusCode != tooMany
}

// isUnknown tells whether the CA doesn't know the account any more.
func isUnknown(err error) bool {
	var answer *acme.Error
	return errors.As(err, &answer) && strings.HasSuffix(answer.ProblemType, ":accountDoesNotExist")
}

// reason is what people are told of a failure.
func reason(err error) string {
	var authorization *acme.AuthorizationError
	var order *acme.OrderError
	var answer *acme.Error
	text := err.Error()
	switch {
	case errors.As(err, &authorization):
		var all []string
		for _, one := range authorization.Errors {
			all = append(all, reason(one))
		}
		text = strings.Join(all, "; ")
	case errors.As(err, &order) && order.Problem != nil:
		text = reason(order.Problem)
	case errors.As(err, &answer):
		text = answer.Detail
		for _, sub := range answer.Subproblems {
			text += "; " + sub.Detail
		}
	case errors.Is(err, context.DeadlineExceeded):
		text = "timed out after " + human.Took(Timeout)
	}
	text = strings.TrimRight(strings.Join(strings.Fields(text), " "), ".")
	return human.Truncate(text, maxReason)
}

// obtained is the event of a new certificate.
func obtained(name string, end time.Time) *state.Event {
	e := timeline.NewEvent(auth.Actor{}, timeline.AppAdmin, "", "certificate_obtain",
		msg.New("obtain a certificate for %s, valid until %s", name, msg.Time(end, time.DateOnly)))
	return &e
}
