package rsconnect_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/rsconnect"
	"kiosc/manager/service"
)

// keyClient sends the requests of a client with an API key. The e2e tests run the real clients.
type keyClient struct {
	*managertest.Site
	project string
	header  http.Header
}

func newSite(t *testing.T) *managertest.Site {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	app := managertest.NewApp(fiber.DefaultErrorHandler)
	rsconnect.New(s.Service, rsconnect.Options{Logger: slog.New(slog.DiscardHandler)}).Register(app)
	s.Serve(app, func() {})
	return s
}

func withKey(s *managertest.Site, key string) *keyClient {
	return &keyClient{s, s.Project, http.Header{"Authorization": {"Key " + key}}}
}

func as(s *managertest.Site, user string) *keyClient {
	return withKey(s, s.Token(s.Users[user], state.ScopeAll, ""))
}

func (c *keyClient) send(method, route, body string) (*http.Response, string) {
	c.T.Helper()
	got, out, err := c.Send(method, rsconnect.Prefix+c.project+"/__api__/"+route, strings.NewReader(body), c.header)
	require.NoError(c.T, err)
	return got, out
}

func (c *keyClient) ok(method, route, body string) string {
	c.T.Helper()
	got, out := c.send(method, route, body)
	require.Equal(c.T, http.StatusOK, got.StatusCode, out)
	return out
}

func (c *keyClient) refused(status int, text, method, route, body string) {
	c.T.Helper()
	got, out := c.send(method, route, body)
	require.Equal(c.T, status, got.StatusCode, "%s %s: %s", method, route, out)
	require.Contains(c.T, field(c.T, out, "error"), text)
}

func field(t *testing.T, body, name string) string {
	t.Helper()
	var fields map[string]any
	require.NoError(t, json.Unmarshal([]byte(body), &fields), body)
	return fmt.Sprint(fields[name])
}

func (c *keyClient) create(name string) string {
	c.T.Helper()
	return field(c.T, c.ok("POST", "v1/content", fmt.Sprintf(`{"name":%q}`, name)), "guid")
}

// begin uploads pairs of a name and content, deploys them, and returns the task.
func (c *keyClient) begin(app string, files ...string) string {
	c.T.Helper()
	upload := field(c.T, c.ok("POST", "v1/content/"+app+"/bundles", archive(c.T, files)), "id")
	return field(c.T, c.ok("POST", "v1/content/"+app+"/deploy", `{"bundle_id":"`+upload+`"}`), "task_id")
}

// publish returns the output of a deployment that succeeds.
func (c *keyClient) publish(app string, files ...string) string {
	c.T.Helper()
	task := c.begin(app, files...)
	c.FinishActions()
	status := c.ok("GET", "v1/tasks/"+task+"?wait=5", "")
	require.Contains(c.T, status, `"finished":true,"code":0`)
	return field(c.T, status, "output")
}

func (c *keyClient) container(id string) (found state.Container) {
	c.View(func(tx *state.Tx) (err error) {
		found, _, err = tx.Container(id)
		return err
	})
	return found
}

// secrets returns the JSON values of an app's secret variables.
func (c *keyClient) secrets(id string) map[string]string {
	values := make(map[string]string)
	for name, sealed := range c.container(id).Secrets {
		plain, err := make(pki.Key, 32).Open(sealed, state.SecretContext(id, name))
		require.NoError(c.T, err)
		values[name] = string(plain)
	}
	return values
}

// files returns the paths of an app's code.
func (c *keyClient) files(id string) (paths []string) {
	code, err := c.Service.Bundles.Code(c.T.Context(), auth.Operator(), c.project, c.container(id).Spec.Bundle)
	require.NoError(c.T, err)
	for _, f := range code.Entries {
		paths = append(paths, f.Path)
	}
	return paths
}

func archive(t *testing.T, files []string, more ...tar.Header) string {
	var out bytes.Buffer
	compressed := gzip.NewWriter(&out)
	w := tar.NewWriter(compressed)
	for pair := range slices.Chunk(files, 2) {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: pair[0], Mode: 0o644, Size: int64(len(pair[1]))}))
		_, err := w.Write([]byte(pair[1]))
		require.NoError(t, err)
	}
	for i := range more {
		require.NoError(t, w.WriteHeader(&more[i]))
	}
	require.NoError(t, w.Close())
	require.NoError(t, compressed.Close())
	return out.String()
}

func manifest(mode, entrypoint string) string {
	return fmt.Sprintf(`{"metadata":{"appmode":%q,"entrypoint":%q},"files":{".Renviron":{"checksum":"0f"}}}`, mode,
		entrypoint)
}

func report(text string, more ...string) []string {
	return append([]string{"manifest.json", manifest("static", "report.html"), "report.html", text}, more...)
}
