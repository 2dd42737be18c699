package testbed

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	pollEvery = 50 * time.Millisecond
	mostPause = 500 * time.Millisecond // between two polls
	// requestLimit is generous, for the largest body on a busy machine. A request that only polls is given up early, so
	// that one which hangs doesn't use up the time of the whole wait.
	requestLimit = time.Minute
	pollLimit    = 5 * time.Second
)

// Client talks to a manager as the admin does.
type Client struct {
	testing.TB
	Addr  string
	Token string
	TLS   bool // the manager speaks it

	choose func() string // the address instead of Addr, for each request anew
}

// Each request has a connection of its own: one that was kept would hang on in silence after a partition. Any
// certificate will do: the managers' is for a name, and they are asked at their addresses.
var httpClient = &http.Client{
	Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

// wait polls until ok, and fails after limit. Polls that take their time, such as those that start a program, come more
// rarely: what is waited for needs the processor, too.
func wait(t testing.TB, limit time.Duration, what func() string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(limit); ; {
		began := time.Now()
		if ok() {
			return
		}
		if time.Now().After(deadline) {
			require.FailNow(t, "waited in vain", "%s: not within %s", what(), limit)
		}
		time.Sleep(min(max(pollEvery, 3*time.Since(began)), mostPause))
	}
}

// Wait polls until ok, and fails after limit.
func (c *Client) Wait(limit time.Duration, what string, ok func() bool) {
	c.Helper()
	wait(c.TB, limit, func() string { return what }, ok)
}

// WaitForCount polls until count reaches n. It fails only if count stops growing for limit, because the rate depends
// on the machine's load.
func (c *Client) WaitForCount(limit time.Duration, what string, n int64, count func() int64) {
	c.Helper()
	for last := count(); last < n; last = count() {
		wait(c.TB, limit, func() string { return fmt.Sprintf("%s: stalled at %d of %d", what, last, n) },
			func() bool { return count() > last })
	}
}

// WaitWhile polls as long as something is wrong, and fails after limit with what that is.
func (c *Client) WaitWhile(limit time.Duration, wrong func() string) {
	c.Helper()
	var last string
	wait(c.TB, limit, func() string { return last }, func() bool {
		last = wrong()
		return last == ""
	})
}

// Try sends one request and returns the status and the body, or an error if there is no whole answer in time.
func (c *Client) Try(limit time.Duration, method, path string, body any) (int, []byte, error) {
	c.Helper()
	var in io.Reader
	if body != nil {
		raw, err := json.Marshal(body)
		require.NoError(c, err)
		in = bytes.NewReader(raw)
	}
	return c.send(limit, method, path, "application/json", in)
}

// send is Try with a body of any kind.
func (c *Client) send(limit time.Duration, method, path, kind string, body io.Reader) (int, []byte, error) {
	c.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, c.url(path), body)
	require.NoError(c, err)
	request.Header.Set("Authorization", "token "+c.Token)
	request.Header.Set("Content-Type", kind)
	answer, err := httpClient.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer answer.Body.Close()
	raw, err := io.ReadAll(answer.Body)
	return answer.StatusCode, raw, err
}

func (c *Client) url(path string) string {
	addr := c.Addr
	if c.choose != nil {
		addr = c.choose()
	}
	if c.TLS {
		return "https://" + addr + path
	}
	return "http://" + addr + path
}

// Fetch gets a page as nobody who is known, with its head.
func (c *Client) Fetch(path string) (*http.Response, string, error) {
	answer, err := httpClient.Get(c.url(path))
	if err != nil {
		return nil, "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	return answer, string(body), err
}

// Ready tells whether the manager can serve and change things.
func (c *Client) Ready() bool {
	status, _, err := c.Try(pollLimit, http.MethodGet, "/readyz?leader", nil)
	return err == nil && status == http.StatusOK
}

// Request sends one request, which must be answered, and returns the status and the body.
func (c *Client) Request(method, path string, body any) (int, []byte) {
	c.Helper()
	status, raw, err := c.Try(requestLimit, method, path, body)
	require.NoError(c, err)
	return status, raw
}

// Get decodes the JSON answer of a request that must succeed.
func (c *Client) Get(path string, into any) {
	c.Helper()
	status, body := c.Request(http.MethodGet, path, nil)
	require.Equal(c, http.StatusOK, status, string(body))
	require.NoError(c, json.Unmarshal(body, into), string(body))
}

// Project is the id of the demo project.
func (c *Client) Project() string {
	c.Helper()
	var projects []struct {
		UUID string `json:"sodar_uuid"`
	}
	c.Get("/project/api/list", &projects)
	require.Len(c, projects, 1)
	return projects[0].UUID
}

// Container is what the API tells of one.
type Container struct {
	UUID        string `json:"sodar_uuid"`
	Title       string `json:"title"`
	State       string `json:"state"`
	ContainerID string `json:"container_id"`
}

// List returns the containers of the demo project.
func (c *Client) List() []Container {
	c.Helper()
	var page struct{ Results []Container }
	c.Get("/containers/api/"+c.Project(), &page)
	return page.Results
}

// Create makes a container of the demo image that runs with a command.
func (c *Client) Create(title string, fields map[string]any) string {
	c.Helper()
	body := map[string]any{"title": title, "repository": "kiosc/demo", "tag": "1", "container_port": 8080}
	for name, value := range fields {
		body[name] = value
	}
	status, raw := c.Request(http.MethodPost, "/containers/api/create/"+c.Project(), body)
	require.Equal(c, http.StatusCreated, status, string(raw))
	var made Container
	require.NoError(c, json.Unmarshal(raw, &made))
	return made.UUID
}

// Act asks for start or stop.
func (c *Client) Act(action, id string) {
	c.Helper()
	status, raw := c.Request(http.MethodPost, "/containers/api/"+action+"/"+id, nil)
	require.Equal(c, http.StatusOK, status, string(raw))
}

// State is a container's state.
func (c *Client) State(id string) string {
	c.Helper()
	var got Container
	c.Get("/containers/api/detail/"+id, &got)
	return got.State
}

// WaitState waits until the container has the state. Until then the manager may fail to answer.
func (c *Client) WaitState(limit time.Duration, id, state string) {
	c.Helper()
	var last string
	wait(c.TB, limit, func() string { return fmt.Sprintf("the container is %s (last: %s)", state, last) }, func() bool {
		status, raw, err := c.Try(pollLimit, http.MethodGet, "/containers/api/detail/"+id, nil)
		var got Container
		switch {
		case err != nil:
			last = err.Error()
		case status != http.StatusOK || json.Unmarshal(raw, &got) != nil:
			last = fmt.Sprintf("status %d: %.200s", status, raw)
		case got.State == "failed" && state != "failed":
			last = "failed; its log ends with " + strings.Join(c.lastLines(id), "; ")
		default:
			last = got.State
		}
		return err == nil && got.State == state
	})
}

// lastLines are the newest of a container's log, as far as the manager answers.
func (c *Client) lastLines(id string) []string {
	c.Helper()
	var tail struct{ Lines []string }
	_, raw, err := c.Try(pollLimit, http.MethodGet, "/containers/api/logs/"+id+"?last=3", nil)
	if err != nil || json.Unmarshal(raw, &tail) != nil {
		return nil
	}
	return tail.Lines
}

// Log is a container's whole log.
func (c *Client) Log(id string) (lines []string) {
	c.Helper()
	c.readLog(id, func(page []string) bool {
		lines = append(lines, page...)
		return true
	})
	return lines
}

// LogHas tells whether a line of a container's log has the text.
func (c *Client) LogHas(id, text string) (has bool) {
	c.Helper()
	c.readLog(id, func(page []string) bool {
		has = anyHas(page, text)
		return !has
	})
	return has
}

// WaitLog waits until a line of a container's log has the text. It fails with the whole log.
func (c *Client) WaitLog(limit time.Duration, id, text string) {
	c.Helper()
	wait(c.TB, limit, func() string {
		return fmt.Sprintf("%s\nthe log above has %q", strings.Join(c.Log(id), "\n"), text)
	}, func() bool { return c.LogHas(id, text) })
}

// LogEnds tells whether one of the last lines of a container's log has the text, however long the log is.
func (c *Client) LogEnds(id, text string) bool {
	c.Helper()
	return anyHas(c.lastLines(id), text)
}

func anyHas(lines []string, text string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, text) })
}

// readLog reads a container's log from its beginning, as long as more wants the next page.
func (c *Client) readLog(id string, more func(page []string) bool) {
	c.Helper()
	var page struct {
		Next  uint64
		Lines []string
	}
	for {
		c.Get(fmt.Sprintf("/containers/api/logs/%s?after=%d", id, page.Next), &page)
		if len(page.Lines) == 0 || !more(page.Lines) {
			return
		}
	}
}
