package notices

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/state"
)

// WebhookConfig is where notices are posted, by the rules of Standard Webhooks.
type WebhookConfig struct {
	URL string // empty for nowhere
	// Secret is what the requests are signed with, as ParseWebhookSecret reads it.
	Secret []byte
}

// secretPrefix begins the secrets of Standard Webhooks, and the lengths are those that it allows, in bytes.
const (
	secretPrefix          = "whsec_"
	minSecret, maxSecret  = 24, 64
	webhookTimeout        = 15 * time.Second
	webhookConnectTimeout = 5 * time.Second
)

// ParseWebhookSecret reads a secret that receivers know as text.
func ParseWebhookSecret(text string) ([]byte, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), secretPrefix)
	secret, err := base64.StdEncoding.DecodeString(encoded)
	if !ok || err != nil || len(secret) < minSecret || len(secret) > maxSecret {
		return nil, errors.New("the secret must be whsec_ followed by 24 to 64 random bytes in Base64; generate one " +
			"with: echo \"whsec_$(openssl rand -base64 32)\"")
	}
	return secret, nil
}

// ParseWebhookURL reads the address to which notices are posted. Which one, and whether by https, is for operators to
// decide.
func ParseWebhookURL(text string) (string, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" || u.User != nil {
		return "", errors.New("specify a URL such as https://chat.example.org/hooks/abc")
	}
	return u.String(), nil
}

// Sign makes the signature of a request.
func (c *WebhookConfig) Sign(id string, at time.Time, body []byte) string {
	mac := hmac.New(sha256.New, c.Secret)
	fmt.Fprintf(mac, "%s.%d.%s", id, at.Unix(), body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// hook posts notices in their order. One that the receiver doesn't take keeps the others waiting.
type hook struct {
	*Sender
	client *http.Client
	retry  retry
}

// newClient asks the receiver alone: a redirect is an answer like any other that isn't good.
func newClient() *http.Client {
	return &http.Client{
		Timeout:       webhookTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy:             http.ProxyFromEnvironment,
			DialContext:       (&net.Dialer{Timeout: webhookConnectTimeout}).DialContext,
			IdleConnTimeout:   webhookTimeout,
			ForceAttemptHTTP2: true,
		},
	}
}

// post posts what was not posted yet.
func (h *hook) post(ctx context.Context) (again time.Duration, err error) {
	defer h.client.CloseIdleConnections()
	if wait := time.Until(h.retry.at); wait > 0 {
		return wait, nil
	}
	unsent, dropped, err := h.unsent()
	if err != nil {
		return 0, err
	}
	to := &h.cfg.Webhook
	if to.URL == "" {
		numbers := make([]uint64, len(unsent))
		for i := range unsent {
			numbers[i] = unsent[i].number
		}
		return idle, h.sent(ctx, state.Webhook, numbers, dropped)
	}
	for i := range unsent {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if i > 0 {
			dropped = 0 // that was told with the first
		}
		unsent[i].LeftOut = dropped
		err := h.deliver(ctx, to, &unsent[i])
		h.note(byWebhook, err)
		if err != nil {
			h.retry.fail(h.cfg.Pace.Retry)
			h.cfg.Logger.Warn("posting a notification to the webhook failed; will retry",
				"notice", unsent[i].ID, "error", err)
			return time.Until(h.retry.at), nil
		}
		h.retry = retry{}
	}
	return idle, nil
}

// deliver posts a notice, unless it is too old, and notes that.
func (h *hook) deliver(ctx context.Context, to *WebhookConfig, n *posted) error {
	ctx, cancel := finishing(ctx)
	defer cancel()
	if time.Since(n.At) <= stale {
		if err := h.send(ctx, to, n); err != nil {
			return err
		}
	}
	return h.sent(ctx, state.Webhook, []uint64{n.number}, n.LeftOut)
}

// posted is a notice as the webhook has it.
type posted struct {
	View
	// PlainText is Text before it was escaped for chats.
	PlainText string `json:"plain_text"`
	// LeftOut is how many notices before this one were dropped, because there were too many that could not be posted.
	LeftOut int `json:"left_out"`

	number uint64
}

func (h *hook) unsent() (list []posted, dropped int, err error) {
	err = h.cfg.Node.Store().View(func(tx *state.Tx) error {
		all, err := tx.UnsentNotices()
		if err != nil {
			return err
		}
		for _, n := range all[state.Webhook] {
			view, err := viewOf(tx, &n, h.cfg.Address)
			if err != nil {
				return err
			}
			p := posted{View: view, PlainText: view.Text, number: n.Number}
			p.Text = chatText(p.Text)
			list = append(list, p)
		}
		dropped, err = tx.DroppedNotices(state.Webhook)
		return err
	})
	return list, dropped, err
}

// refusals are answers after which the same request need not come again: the receiver doesn't want what is in it.
var refusals = []int{http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}

// send posts one notice. It returns nil once that need not be tried again.
func (h *hook) send(ctx context.Context, to *WebhookConfig, n *posted) error {
	body, err := json.Marshal(n)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("invalid webhook URL")
	}
	now := time.Now()
	for name, value := range map[string]string{
		"Content-Type":      "application/json",
		"User-Agent":        "kiosc",
		"Webhook-Id":        n.ID,
		"Webhook-Timestamp": strconv.FormatInt(now.Unix(), 10),
		"Webhook-Signature": to.Sign(n.ID, now, body),
	} {
		request.Header.Set(name, value)
	}
	answer, err := h.client.Do(request)
	if err != nil {
		var with *url.Error // has the address, which may have a secret in it
		if errors.As(err, &with) {
			err = with.Err
		}
		return err
	}
	answer.Body.Close()
	switch {
	case answer.StatusCode/100 == 2:
		return nil
	case slices.Contains(refusals, answer.StatusCode):
		h.cfg.Logger.Warn("webhook rejected a notification", "notice", n.ID, "status", answer.StatusCode)
		return nil
	}
	return fmt.Errorf("the webhook responded with %s", answer.Status)
}
