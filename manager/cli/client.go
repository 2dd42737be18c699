package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/settings"
)

// client is what a command talks to a manager with: to the one at KIOSC_ADDR, else by its admin socket to the one on
// this machine. It is for one goroutine.
type client struct {
	*settings.Values
	asJSON bool // print answers just as they come

	http *http.Client // made for the first request
	base string
}

const reachHelp = "The command talks to the manager on this machine, as the user that runs it or as root, and may\n" +
	"do everything. With KIOSC_ADDR and KIOSC_TOKEN set it talks to the manager at that address\n" +
	"instead, and may do what the user of that API token may do."

// add has the command read the settings that say which manager it talks to, and further variables of its own.
func (c *client) add(cmd *cobra.Command, variables ...string) {
	c.Values = settings.New(settings.Command)
	uses(cmd, c.Values, append(variables, "KIOSC_DATA_DIR", "KIOSC_ADDR", "KIOSC_TOKEN", "KIOSC_CA_FILE")...)
}

// versions are the forms of answers that the commands read, by the beginnings of the addresses. A newer manager goes on
// to answer in them.
var versions = []struct{ prefix, accept string }{
	{"/containers/api/", "application/vnd.bihealth.kiosc-server.containers+json; version=1.0"},
	{"/containertemplates/api/", "application/vnd.bihealth.kiosc-server.containertemplates+json; version=1.0"},
	{"/files/api/", "application/vnd.bihealth.sodar-core.filesfolders+json; version=2.0"},
	{"/project/api/", "application/vnd.bihealth.sodar-core.projectroles+json; version=2.0"},
	{"/timeline/api/", "application/vnd.bihealth.sodar-core.timeline+json; version=2.0"},
}

func acceptOf(path string) string {
	for _, v := range versions {
		if strings.HasPrefix(path, v.prefix) {
			return v.accept
		}
	}
	return "application/json"
}

// answerTimeout bounds one request whose answer is JSON. A manager answers within 30 seconds.
const answerTimeout = 45 * time.Second

// overdue is the cause of a context that has ended because of a deadline.
type overdue string

func (o overdue) Error() string { return string(o) }

var (
	errNoAnswer = overdue(fmt.Sprintf("the manager has not answered within %s; whether it has done this is not "+
		"known", answerTimeout))
	errEnded = errors.New("interrupted")
)

// refusal is why a manager hasn't done what it was asked for, as the API says it.
type refusal struct {
	status int // of HTTP; 0 for no answer at all
	text   string
}

func (r *refusal) Error() string { return r.text }

// refusedWith tells whether a manager has refused something with one of these statuses.
func refusedWith(err error, statuses ...int) bool {
	var r *refusal
	return errors.As(err, &r) && slices.Contains(statuses, r.status)
}

// passing tells whether the same request may succeed a little later, at this manager or at another one behind the
// address.
func passing(err error) bool {
	return refusedWith(err, 0, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout)
}

// pauses are those between a command's looks at what it waits for. They begin short, as most of that is soon over, and
// grow with the time that it takes.
type pauses struct{ next time.Duration }

const firstPause, longestPause = 20 * time.Millisecond, time.Second

// wait returns after the next pause, or earlier where ctx ends.
func (p *pauses) wait(ctx context.Context) {
	p.next = min(max(p.next*3/2, firstPause), longestPause)
	select {
	case <-time.After(p.next):
	case <-ctx.Done():
	}
}

// poll calls look until it says that it is done, or has failed for good.
func poll(ctx context.Context, look func() (done bool, err error)) error {
	for pause := new(pauses); ; pause.wait(ctx) {
		done, err := look()
		switch {
		case ctx.Err() != nil:
			return interrupted(ctx)
		case done, err != nil && !passing(err):
			return err
		}
	}
}

// get reads an object of the API.
func (c *client) get(ctx context.Context, path string, out any) error {
	return c.send(ctx, http.MethodGet, path, nil, out)
}

// send sends a request with the JSON of in, unless that is nil, and decodes the answer into out, unless that is nil or
// the answer is empty.
func (c *client) send(ctx context.Context, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, answerTimeout, errNoAnswer)
	defer cancel()
	response, err := c.sendJSON(ctx, method, path, in)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return decodeAnswer(ctx, response, out)
}

func decodeAnswer(ctx context.Context, response *http.Response, out any) error {
	if out == nil || response.StatusCode == http.StatusNoContent {
		return nil
	}
	err := json.NewDecoder(response.Body).Decode(out)
	if err != nil && ctx.Err() != nil {
		return interrupted(ctx)
	}
	if err != nil {
		return fmt.Errorf("reading the manager's answer: %w", err)
	}
	return nil
}

// open sends a request whose answer is a long stream of bytes. It may take as long as it likes, but not stall.
func (c *client) open(ctx context.Context, method, path string, in any) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	waiting := time.AfterFunc(answerTimeout, func() { cancel(errNoAnswer) })
	response, err := c.sendJSON(ctx, method, path, in)
	waiting.Stop()
	if err != nil {
		cancel(nil)
		return nil, err
	}
	return newIdleReader(ctx, cancel, response.Body, streamIdle), nil
}

func (c *client) sendJSON(ctx context.Context, method, path string, in any) (*http.Response, error) {
	if in == nil {
		return c.do(ctx, method, path, "", nil)
	}
	if err := checkText("", reflect.ValueOf(in)); err != nil {
		return nil, err
	}
	body, err := json.Marshal(in)
	if err != nil {
		return nil, fmt.Errorf("encoding the request: %w", err)
	}
	return c.do(ctx, method, path, "application/json", bytes.NewReader(body))
}

// do sends a request with a body of a type, and returns an answer that is no refusal. Its body is the caller's to
// close.
func (c *client) do(ctx context.Context, method, path, contentType string, body io.Reader) (*http.Response, error) {
	response, err := c.roundTrip(ctx, method, path, contentType, body)
	if err != nil || response.StatusCode < http.StatusMultipleChoices {
		return response, err
	}
	defer response.Body.Close()
	return nil, c.explainSkew(ctx, response, refusalOf(response))
}

// roundTrip sends a request and returns the response, whatever its status.
func (c *client) roundTrip(ctx context.Context, method, path, contentType string, body io.Reader) (*http.Response,
	error) {
	if c.http == nil {
		c.connect()
	}
	request, err := http.NewRequestWithContext(ctx, method, c.base+path, body)
	if err != nil {
		return nil, wrongUsage("KIOSC_ADDR is no address such as https://kiosc.example.org: " + err.Error())
	}
	request.Header.Set("Accept", acceptOf(path))
	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	if c.Addr != "" && c.Token != "" {
		request.Header.Set("Authorization", "token "+c.Token)
	}
	response, err := c.http.Do(request)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, interrupted(ctx)
	case err != nil:
		return nil, c.unreachable(err)
	}
	return response, nil
}

// interrupted says why a request has ended with its context.
func interrupted(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.As(cause, new(overdue)) {
		return cause
	}
	return errEnded
}

// maxRefusal is more than the API says of any error.
const maxRefusal = 64 << 10

// refusalOf reads what the API says of an error: a detail, a message, or what is wrong with each field.
func refusalOf(response *http.Response) error {
	out := &refusal{status: response.StatusCode, text: "the manager answered with " + response.Status}
	if to, err := response.Location(); err == nil {
		out.text = fmt.Sprintf("the manager is at another address: set KIOSC_ADDR to %s://%s", to.Scheme, to.Host)
		return out
	}
	raw, _ := io.ReadAll(io.LimitReader(response.Body, maxRefusal))
	var said map[string]json.RawMessage
	if json.Unmarshal(raw, &said) != nil {
		if response.StatusCode == http.StatusServiceUnavailable { // of /readyz, a sentence
			out.text = cmp.Or(strings.TrimSpace(string(raw)), out.text)
		}
		return out
	}
	var faults []string
	for _, field := range slices.Sorted(maps.Keys(said)) {
		var sentence string
		var sentences []string
		switch {
		case json.Unmarshal(said[field], &sentence) == nil: // of the whole request
			faults = append(faults, sentence)
		case json.Unmarshal(said[field], &sentences) != nil:
		case field == "non_field_errors":
			faults = append(faults, sentences...)
		default:
			faults = append(faults, field+": "+strings.Join(sentences, " "))
		}
	}
	out.text = cmp.Or(strings.Join(faults, "\n  "), out.text)
	if response.StatusCode == http.StatusUnauthorized {
		out.text += " Set KIOSC_TOKEN to an API token of yours."
	}
	return out
}

// connect makes the HTTP client.
func (c *client) connect() {
	// A redirect would make a GET of whatever was asked for.
	c.http = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	if c.Addr != "" {
		c.base = strings.TrimSuffix(c.Addr, "/")
		if !strings.Contains(c.base, "://") {
			c.base = "http://" + c.base
		}
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.TLSClientConfig = &tls.Config{RootCAs: c.CAs, MinVersion: tls.VersionTLS12}
		c.http.Transport = transport
		return
	}
	c.base = "http://kiosc" // which the socket needs none of
	var dialer net.Dialer
	c.http.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "unix", filepath.Join(c.dataDir(), adminSocket))
	}}
}

const (
	adminSocket = "admin.sock"
	// installed is where a manager that runs as a service has its data, local where "kiosc dev" has them.
	installed, local = "/var/lib/kiosc", "data"
)

// dataDir is the one that was given, or that of the manager on this machine.
func (c *client) dataDir() string {
	if c.DataDir != "" {
		return c.DataDir
	}
	// A directory that this user may not look into is there, too.
	if _, err := os.Stat(filepath.Join(installed, adminSocket)); errors.Is(err, os.ErrNotExist) {
		return local
	}
	return installed
}

func (c *client) unreachable(err error) error {
	if c.Addr == "" {
		return &refusal{text: fmt.Sprintf("no manager answers in the data directory %s; is it running, and is "+
			"--data-dir right? (%s)",
			c.dataDir(), errors.Unwrap(err))}
	}
	return &refusal{text: fmt.Sprintf("the manager at %s does not answer: %s", c.base, err)}
}

// overREST completes a command that uses the REST API, with --json.
func overREST(cmd *cobra.Command, run func(*cobra.Command, *client, []string) error) *cobra.Command {
	c := new(client)
	cmd.Long = strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short+".") + "\n\n" + reachHelp)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, c, args) }
	c.add(cmd)
	addJSON(cmd, &c.asJSON)
	complete(cmd, c)
	return cmd
}

// printFrom prints what is at an address: just as it came with --json, else as text writes it.
func printFrom[T any](cmd *cobra.Command, c *client, path string, text func(io.Writer, T) error) error {
	return printSent(cmd, c, http.MethodGet, path, nil, text)
}

// printSent sends a request and prints the answer as printFrom does.
func printSent[T any](cmd *cobra.Command, c *client, method, path string, in any, text func(io.Writer, T) error) error {
	var raw json.RawMessage
	if err := c.send(cmd.Context(), method, path, in, &raw); err != nil {
		return err
	}
	return show(cmd, c, raw, text)
}

// show prints an answer: just as it came with --json, else as text writes it.
func show[T any](cmd *cobra.Command, c *client, raw json.RawMessage, text func(io.Writer, T) error) error {
	if c.asJSON {
		return printJSON(cmd.OutOrStdout(), raw)
	}
	var out T
	if err := json.Unmarshal(raw, &out); err != nil {
		return fmt.Errorf("reading the manager's answer: %w", err)
	}
	return text(cmd.OutOrStdout(), out)
}

// printList prints objects of the API as one list.
func printList(w io.Writer, objects []json.RawMessage) error {
	list, err := json.Marshal(objects)
	if err != nil {
		return fmt.Errorf("encoding the list: %w", err)
	}
	return printJSON(w, list)
}

// nullable is nil for an empty text, which the API calls null.
func nullable(text string) any {
	if text == "" {
		return nil
	}
	return text
}
