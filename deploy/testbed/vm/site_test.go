//go:build vm

package vm_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

// site is the Kiosc site on a guest, as an API client on another machine sees it.
type site struct {
	*guest
	web   *http.Client
	token string
}

func newSite(t *testing.T, g *guest, p payload) *site {
	t.Helper()
	return &site{guest: g, token: g.run(t, "kiosc token create --user admin"), web: &http.Client{
		Timeout: 2 * time.Minute,
		Transport: &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: p.ca},
			DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
				_, port, _ := net.SplitHostPort(addr)
				return new(net.Dialer).DialContext(ctx, network, g.forwards[port])
			},
		},
	}}
}

// request returns the body of the response. If the status is not 2xx, the error contains the body too.
func (s *site) request(method, path, contentType, body string) (string, error) {
	request, err := http.NewRequest(method, "https://"+siteName+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "token "+s.token)
	request.Header.Set("Content-Type", contentType)
	response, err := s.web.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, raw)
	}
	return string(raw), err
}

func (s *site) get(path string) (string, error) { return s.request(http.MethodGet, path, "", "") }

func (s *site) getJSON(path string, into any) error {
	body, err := s.get(path)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(body), into)
}

func appPath(app, path string) string { return "/containers/proxy/" + app + "/" + path }

func (s *site) importImages(t *testing.T) {
	t.Helper()
	s.run(t, `for app in app appender; do docker import -c "ENTRYPOINT [\"/$app\"]" $app.tar kiosc-test/$app:1; done`)
}

// uuid runs a command that creates something, and returns its UUID.
func (s *site) uuid(t *testing.T, command string) string {
	t.Helper()
	var created struct {
		UUID string `json:"sodar_uuid"`
	}
	require.NoError(t, json.Unmarshal([]byte(s.run(t, command+" --json")), &created))
	return created.UUID
}

// startApp creates an app from a test image, and requests its start.
func (s *site) startApp(t *testing.T, project, title, image, flags string) string {
	t.Helper()
	app := s.uuid(t, fmt.Sprintf("kiosc container create %s --title %s --repository kiosc-test/%s --tag 1 "+
		"--pull-policy never --container-port 8080 %s", project, title, image, flags))
	s.act(t, "start", app)
	return app
}

func (s *site) act(t *testing.T, action, app string) {
	t.Helper()
	_, err := s.request(http.MethodPost, "/containers/api/"+action+"/"+app, "", "")
	require.NoError(t, err)
}

func (s *site) app(id string) (app client.Container, err error) {
	err = s.getJSON("/containers/api/detail/"+id, &app)
	return app, err
}

// awaitApp waits until an app serves requests. It asks for the status first, because a visit could start the app.
func (s *site) awaitApp(t *testing.T, id string) {
	t.Helper()
	eventually(t, func() error {
		app, err := s.app(id)
		if err != nil {
			return err
		}
		if app.State != "running" {
			return fmt.Errorf("%s is %s: %s", app.Title, app.Status, text(app.Reason))
		}
		_, err = s.get(appPath(id, ""))
		return err
	})
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// check is an entry of "kiosc doctor --json".
type check struct{ Code, Status, Subject, Message, Remedy string }

// failedChecks returns the checks that have neither passed nor been accepted, and the exit code.
func (g *guest) failedChecks(t *testing.T) ([]check, int) {
	t.Helper()
	r := g.try("kiosc doctor --json")
	var report struct{ Checks []check }
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &report), r.String())
	require.NotEmpty(t, report.Checks)
	return slices.DeleteFunc(report.Checks, func(c check) bool {
		return c.Status == "ok" || c.Status == "accepted"
	}), r.code
}

func codes(checks []check) (all []string) {
	for _, c := range checks {
		all = append(all, c.Code)
	}
	return all
}

// oneMachine are the checks that need a second machine, a mail server or a DNS zone.
var oneMachine = []string{"single-manager", "backups-local", "store-local", "mail-server", "app-subdomains"}

// awaitHealthy waits until "kiosc doctor" reports only what one machine cannot provide.
func (g *guest) awaitHealthy(t *testing.T) {
	t.Helper()
	eventually(t, func() error {
		failed, _ := g.failedChecks(t)
		failed = slices.DeleteFunc(failed, func(c check) bool { return slices.Contains(oneMachine, c.Code) })
		if len(failed) > 0 {
			return fmt.Errorf("failed checks: %+v", failed)
		}
		return nil
	})
}

// warnings returns the warnings and errors that Kiosc has logged since a journal cursor, or else since the boot.
func (g *guest) warnings(t *testing.T, cursor string) string {
	t.Helper()
	since := "--boot"
	if cursor != "" {
		since = "--after-cursor '" + cursor + "'"
	}
	return g.run(t, "journalctl --quiet --priority warning --unit kiosc-manager --unit kiosc-agent "+since)
}

func (g *guest) journalCursor(t *testing.T) string {
	t.Helper()
	return strings.TrimPrefix(g.run(t, "journalctl --quiet --lines 0 --show-cursor"), "-- cursor: ")
}
