package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestContainerPublish_UntilWithdrawal(t *testing.T) {
	s := newSite(t)
	app := s.Publishable(s.Project, "App")
	s.SetHealth(managertest.Host, state.Ready)
	s.hosts.Put(managertest.Host, s.Volume("data"), bytes.Repeat([]byte("x"), 4096))
	s.Edit(app, func(def *spec.Spec) { def.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}} })
	require.Contains(t, s.refused(1, "container", "publish", "App", "v1"), "Revision 2 cannot be published")
	s.Report(app, state.Running)
	require.Contains(t, s.refused(1, "container", "publish", "App", "v 1"), "Enter a version name")
	s.refused(2, "container", "publish", "App", "v1", "--revision", "0")
	require.Contains(t, s.ok("container", "publish", "App", "v1", "--dry-run"), "Frozen:\n  Volume data at /data\n")

	out := s.ok("container", "publish", "App", "v1")
	require.Contains(t, out, "4 KiB\nNot frozen:\n")
	var v client.PublishedVersion
	require.NoError(t, json.Unmarshal([]byte(s.ok("container", "versions", "App", "V1", "--json")), &v))
	require.Equal(t, client.VersionAsleep, v.Status)
	require.True(t, strings.HasSuffix(v.URL, "/v/"+v.UUID+"/"))
	require.True(t, strings.HasSuffix(out, "\n"+v.URL+"\n"), out)

	var old client.PublishedVersion
	out = s.ok("container", "publish", "App", "old", "--revision", "1", "--json")
	require.NoError(t, json.Unmarshal([]byte(out), &old))
	require.EqualValues(t, 1, old.Revision)
	s.hosts.BreakExports() // a failure after the response has begun
	require.Contains(t, s.refused(1, "container", "publish", "App", "v2"), "the disk is unreadable")

	require.NotContains(t, s.ok("container", "ls"), "v1")
	require.Regexp(t, `Mice.*App.* `+v.UUID[:8], s.ok("container", "start", v.UUID))
	s.Report(v.UUID, state.Running)
	require.Contains(t, s.ok("container", "stop", v.UUID, "--json"), `"`+v.UUID+`"`)
	s.Report(v.UUID, state.Exited)
	require.Contains(t, s.refused(1, "container", "rm", "App"), "published versions: old, v1")
	require.Contains(t, s.refused(1, "container", "update", v.UUID, "--tag", "2"), "cannot be changed")
	require.Contains(t, s.refused(1, "container", "withdraw", "App", "v1"), "add --force")
	require.Contains(t, s.ok("container", "withdraw", v.UUID, "--force", "--reason", "Wrong."), "by owner. Wrong.")
	require.Regexp(t, `old +1 +stopped.*\n.*v1 +2 +withdrawn`, s.ok("container", "versions", "App"))
	require.NotContains(t, s.ok("container", "versions", "--project", "Mice"), "v1 ")
}

// heldPublishing returns an app whose publishing waits while it copies a volume.
func (s *testSite) heldPublishing() (app string, began <-chan struct{}, resume func()) {
	app = s.Publishable(s.Project, "App")
	s.SetHealth(managertest.Host, state.Ready)
	s.hosts.Put(managertest.Host, s.Volume("data"), bytes.Repeat([]byte("x"), 4096))
	s.Edit(app, func(def *spec.Spec) { def.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}} })
	s.Report(app, state.Running)
	began, resume = s.hosts.HoldExports()
	return app, began, resume
}

func TestContainerPublish_InterruptCancels(t *testing.T) {
	s := newSiteAlone(t)
	app, began, _ := s.heldPublishing()
	go func() {
		select {
		case <-began:
			interrupt(t)
		case <-t.Context().Done():
		}
	}()
	require.Contains(t, s.refused(1, "container", "publish", app, "v1"), "canceled, so nothing was published")
	require.NotContains(t, s.ok("container", "versions", app), "v1")
	require.Regexp(t, `publish +canceled|canceled +.*Publish`, s.ok("operation", "ls", "--all"))
}

func TestContainerPublish_ContinuesAfterADisconnect(t *testing.T) {
	s := newSite(t)
	app, _, resume := s.heldPublishing()
	c, err := client.New(client.Config{URL: s.addr, Token: s.Token(s.Users["owner"], state.ScopeAll, "")})
	require.NoError(t, err)
	ctx, disconnect := context.WithCancel(t.Context())
	var operation string
	_, err = c.Publish(ctx, app, client.PublishInput{Name: "v1"}, func(e client.PublishEvent) {
		operation = e.Operation
		disconnect()
	})
	require.ErrorIs(t, err, context.Canceled)
	// The manager notices a disconnect at its next event.
	active, err := c.Operation(t.Context(), operation, 2*time.Second)
	require.NoError(t, err)
	require.True(t, active.Active() && !active.Canceling)
	resume()
	s.ok("operation", "wait", operation)
	require.Contains(t, s.ok("container", "versions", app), "v1")
}

func TestContainerPublish_InterruptReportsTheOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		operation, last, want string
		code                  int
	}{
		"too late":        {"o1", `{"version":{"name":"v1"}}`, "too late to cancel. The version has been published", 0},
		"connection lost": {"o1", "", `"kiosc operation wait o1" shows the outcome`, 1},
		"earlier manager": {"", "", `interrupted; "kiosc app versions" shows`, 1},
	} {
		t.Run(name, func(t *testing.T) {
			f, app, asked := newFake(t), uuid.NewString(), make(chan struct{}, 1)
			f.serve("POST /operations/api/cancel/o1", func(w http.ResponseWriter, r *http.Request) {
				refuse(http.StatusConflict, "The operation has already finished.")(w, r)
				select {
				case asked <- struct{}{}:
				default:
				}
			})
			f.serve("POST /containers/api/versions/"+app, func(w http.ResponseWriter, r *http.Request) {
				interrupt(t)
				for {
					json.NewEncoder(w).Encode(client.PublishEvent{Operation: c.operation, Step: "Copying"})
					w.(http.Flusher).Flush()
					select {
					case <-time.After(10 * time.Millisecond):
					case <-asked:
						io.WriteString(w, c.last)
						return
					case <-r.Context().Done():
						return
					}
				}
			})
			_, stderr, code := f.run("container", "publish", app, "v1")
			require.Equal(t, c.code, code, stderr)
			require.Contains(t, stderr, c.want)
		})
	}
}
