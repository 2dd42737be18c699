package acme

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	// The CA chooses how often renewal information (ARI, RFC 9773) is polled, within these bounds.
	minPoll, defaultPoll, maxPoll = time.Minute, time.Hour, 24 * time.Hour
	maxResponse                   = 1 << 20 // bytes
)

// suggestion is the CA's renewal information for a certificate. It is not replicated: a new leader asks again.
type suggestion struct {
	id       string
	renewAt  time.Time // zero if unknown
	nextPoll time.Time
}

// suggestsRenewal reports whether the CA wants a certificate replaced now, for example because it is revoked.
func (c *Manager) suggestsRenewal(ctx context.Context, name string, leaf *x509.Certificate, pollNow bool) bool {
	c.mu.Lock()
	s := c.suggestions[name]
	c.mu.Unlock()
	if id := certificateID(leaf); s.id != id {
		s = suggestion{id: id}
	}
	if pollNow || time.Now().After(s.nextPoll) {
		delay, err := c.poll(ctx, &s)
		if err != nil {
			c.cfg.Logger.Warn("the CA's renewal information is unavailable", "name", name, "error", err)
		}
		s.nextPoll = time.Now().Add(min(max(cmp.Or(delay, defaultPoll), minPoll), maxPoll))
		c.remember(name, s)
	}
	return !s.renewAt.IsZero() && time.Now().After(s.renewAt)
}

func (c *Manager) remember(name string, s suggestion) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.suggestions[name] = s
}

// poll updates s.renewAt, and returns the delay until the next poll if there is a preference.
func (c *Manager) poll(ctx context.Context, s *suggestion) (delay time.Duration, err error) {
	var directory struct{ RenewalInfo string }
	if delay, err = c.getJSON(ctx, c.cfg.Directory, &directory); err != nil {
		return delay, err
	}
	if directory.RenewalInfo == "" {
		return maxPoll, nil
	}
	var info struct {
		SuggestedWindow struct{ Start, End time.Time }
	}
	if delay, err = c.getJSON(ctx, strings.TrimRight(directory.RenewalInfo, "/")+"/"+s.id, &info); err != nil {
		return delay, err
	}
	window := info.SuggestedWindow
	if window.Start.IsZero() || !window.End.After(window.Start) {
		return delay, errors.New("the suggested window is invalid")
	}
	// Clients should spread over the window. A hash gives the same point at every poll and on every leader.
	fraction := float64(crc32.ChecksumIEEE([]byte(s.id))) / (1 << 32)
	s.renewAt = window.Start.Add(time.Duration(fraction * float64(window.End.Sub(window.Start))))
	return delay, nil
}

// getJSON also returns the response's Retry-After.
func (c *Manager) getJSON(ctx context.Context, url string, into any) (time.Duration, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("User-Agent", "kiosc/"+c.cfg.Version)
	response, err := c.http.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	delay := retryAfter(response.Header)
	if response.StatusCode != http.StatusOK {
		return delay, fmt.Errorf("GET %s: %s", url, response.Status)
	}
	return delay, json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(into)
}

// certificateID joins the authority key ID and the serial number. The latter is a DER integer, which has a sign bit.
func certificateID(leaf *x509.Certificate) string {
	serial := leaf.SerialNumber.FillBytes(make([]byte, leaf.SerialNumber.BitLen()/8+1))
	encode := base64.RawURLEncoding.EncodeToString
	return encode(leaf.AuthorityKeyId) + "." + encode(serial)
}
