package engine_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// registryDocker plays a Docker Engine that has no image until it is told to pull one, because no real one can be made
// to pull slowly, layer by layer, or to fail in each of these ways.
type registryDocker struct {
	messages []string // of the pull, JSON each
	login    string   // that came with it
	pulled   bool
	pause    time.Duration // before each message
	ref      string        // what was pulled last
}

func (d *registryDocker) engine(t *testing.T) *engine.Engine {
	t.Helper()
	server := httptest.NewServer(d)
	t.Cleanup(server.Close)
	cfg := config("n", engine.ModeHost)
	cfg.Host = "tcp://" + server.Listener.Addr().String()
	e, err := engine.Open(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { e.Close() })
	return e
}

func (d *registryDocker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Api-Version", "1.43")
	w.Header().Set("Content-Type", "application/json")
	switch {
	case strings.HasSuffix(r.URL.Path, "/_ping"):
	case strings.HasSuffix(r.URL.Path, "/version"):
		fmt.Fprintln(w, "{}")
	case strings.HasSuffix(r.URL.Path, "/images/create"):
		login, _ := base64.URLEncoding.DecodeString(r.Header.Get("X-Registry-Auth"))
		d.login, d.pulled = string(login), true
		d.ref = r.URL.Query().Get("fromImage") + " " + r.URL.Query().Get("tag")
		for _, m := range d.messages {
			select {
			case <-time.After(d.pause):
			case <-r.Context().Done():
				return
			}
			fmt.Fprintln(w, m)
			w.(http.Flusher).Flush()
		}
	case strings.Contains(r.URL.Path, "/distribution/"):
		login, _ := base64.URLEncoding.DecodeString(r.Header.Get("X-Registry-Auth"))
		d.login = string(login)
		switch {
		case strings.Contains(r.URL.Path, "/app:1"):
			fmt.Fprintln(w, `{"Descriptor":{"digest":"`+appDigest+`"}}`)
		case strings.Contains(r.URL.Path, "/none:1"):
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprintln(w, `{"message":"manifest unknown"}`)
		default:
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprintln(w, `{"message":"Get \"https://registry.example.org/v2/\": dial tcp: i/o timeout"}`)
		}
	case strings.Contains(r.URL.Path, "/images/") && d.pulled:
		fmt.Fprintln(w, `{"Id":"sha256:1","RepoDigests":["other@`+otherDigest+`","app@`+appDigest+`"]}`)
	default:
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintln(w, `{"message":"No such image"}`)
	}
}

var appDigest, otherDigest = "sha256:" + strings.Repeat("a", 64), "sha256:" + strings.Repeat("b", 64)

// TestTheExactImage is pulled by its digest where the Docker host doesn't have it, whatever its tag stands for.
func TestTheExactImage(t *testing.T) {
	for policy, pulls := range map[string]bool{"missing": true, "always": true, "never": false} {
		d := &registryDocker{}
		e := d.engine(t)
		want := engine.Wanted{
			Image:      "app:1",
			PullPolicy: policy,
			Exact:      &wire.ExactImage{ID: "sha256:1", Digest: appDigest},
		}
		_, pulled, err := e.EnsureImage(t.Context(), want, nil)
		require.Equal(t, pulls, pulled, policy)
		if !pulls {
			require.ErrorContains(t, err, "its pull policy is never")
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "docker.io/library/app "+appDigest, d.ref)
		id, pulled, err := e.EnsureImage(t.Context(), want, nil)
		require.NoError(t, err)
		require.False(t, pulled, "it is there")
		require.Equal(t, appDigest, e.Digest(t.Context(), "docker.io/library/app:1", id))
		require.Empty(t, e.Digest(t.Context(), "mine:1", id), "it came from no registry by this name")
	}
	d := &registryDocker{}
	_, _, err := d.engine(t).EnsureImage(t.Context(), engine.Wanted{
		Image: "app:1",
		Exact: &wire.ExactImage{ID: "sha256:1"},
	}, nil)
	require.NoError(t, err)
	require.Equal(t, "docker.io/library/app "+appDigest, d.ref, "without a digest, the tag's is pulled and compared")
}

func at(id, status string, current, total int) string {
	return fmt.Sprintf(`{"id":%q,"status":%q,"progressDetail":{"current":%d,"total":%d}}`, id, status, current, total)
}

func TestPullProgressOverSeveralLayers(t *testing.T) {
	d := &registryDocker{messages: []string{
		`{"id":"1","status":"Pulling from app"}`,
		at("old", "Already exists", 0, 0),
		at("a", "Pulling fs layer", 0, 0), at("b", "Pulling fs layer", 0, 0), at("c", "Pulling fs layer", 0, 0),
		at("a", "Downloading", 50, 100), at("a", "Downloading", 100, 100), at("a", "Download complete", 0, 0),
		at("b", "Downloading", 0, 800), at("b", "Downloading", 400, 800), at("a", "Extracting", 1, 100),
		at("a", "Pull complete", 0, 0),
		at("c", "Download complete", 0, 0), // so small that it is never seen on its way
		at("b", "Downloading", 800, 800), at("b", "Download complete", 0, 0), at("b", "Extracting", 400, 800),
		at("b", "Pull complete", 0, 0), at("c", "Pull complete", 0, 0),
		`{"status":"Status: Downloaded newer image for app:1"}`,
	}}
	var percents []int
	var lines []string
	id, pulled, err := d.engine(t).EnsureImage(t.Context(), engine.Wanted{Image: "app:1"}, func(p engine.PullProgress) {
		percents = append(percents, p.Percent)
		if p.Line != "" {
			lines = append(lines, p.Line)
		}
	})
	require.NoError(t, err)
	require.True(t, pulled)
	require.Equal(t, "sha256:1", id)
	// With a alone known the two others count as much as it does; b's size changes what a was worth, but nothing goes
	// back.
	require.Equal(t, []int{-1, -1, -1, -1, -1, 15, 30, 30, 30, 33, 33, 34, 51, 91, 91, 91, 99, 100, 100}, percents)
	require.Len(t, lines, 16, "each line once, however often its numbers change")
}

func TestPullErrorsSayWhatToDo(t *testing.T) {
	t.Parallel()
	login := &wire.RegistryLogin{Host: "registry.example.org", User: "ana", Password: "s3cret"}
	var causes []string
	for _, row := range []struct {
		docker string
		login  *wire.RegistryLogin
		want   string
	}{
		{"manifest for app:1 not found: manifest unknown: manifest unknown", nil, "the image app:1 was not found in " +
			"its registry; check the image name and tag"},
		{"pull access denied for app, repository does not exist or may require 'docker login'", nil,
			"anonymous users have no access to the image app:1"},
		{`Head "https://registry.example.org/v2/app/manifests/1": no basic auth credentials`, nil,
			"if it is private, add credentials to the project's registries"},
		{`Get "https://registry.example.org/v2/": unauthorized: authentication required`, login,
			"grants the user ana no access to the image app:1"},
		{"dial tcp: lookup registry.example.org: no such host", login, "is unreachable from this Docker host"},
		{"dial tcp 192.0.2.1:443: connect: connection refused", nil, "is unreachable from this Docker host"},
		{"failed to authorize: failed to fetch oauth token: unexpected status from GET request to " +
			"https://registry.example.org/token: 403 Forbidden", login, "check the credentials in the app's settings"},
		{"error from registry: Access Denied", nil, "if it is private, add credentials to the project's registries"},
		{"no matching manifest for linux/amd64 in the manifest list entries: no match for platform in manifest: not " +
			"found", nil, "is not built for the CPU architecture"},
		{"error from registry: You have reached your unauthenticated pull rate limit.", nil, "try again later"},
		{"write /var/lib/docker/tmp/x: no space left on device", nil, "no space left on device"},
	} {
		d := &registryDocker{
			messages: []string{fmt.Sprintf(`{"errorDetail":{"message":%q},"error":%q}`, row.docker, row.docker)},
		}
		_, _, err := d.engine(t).EnsureImage(t.Context(), engine.Wanted{Image: "app:1", Login: row.login}, nil)
		require.ErrorContains(t, err, row.want)
		require.ErrorContains(t, err, row.docker, "the cause is told, too")
		require.NotContains(t, err.Error(), "s3cret")
		causes = append(causes, state.Diagnose(msg.OfError(err), "").Cause.String())
	}
	const denied, unreachable = "Access to the image denied", "Registry unreachable"
	require.Equal(t, []string{"Image not found", denied, denied, denied, unreachable, unreachable, denied, denied,
		"Wrong CPU architecture", "Registry rate limit reached", "Docker host out of disk space"}, causes)
}

func TestTheLoginGoesWithThePull(t *testing.T) {
	d := &registryDocker{}
	e := d.engine(t)
	_, _, err := e.EnsureImage(t.Context(), engine.Wanted{
		Image: "registry.example.org/app:1",
		Login: &wire.RegistryLogin{
			Host: "registry.example.org", User: "ana", Password: "s3cret"},
	}, nil)
	require.NoError(t, err)
	require.JSONEq(t, `{"username":"ana","password":"s3cret","serveraddress":"registry.example.org"}`, d.login)
	_, _, err = e.EnsureImage(t.Context(), engine.Wanted{Image: "registry.example.org/app:1", PullPolicy: "always"},
		nil)
	require.NoError(t, err)
	require.Empty(t, d.login)
}

// TestFindImage asks for images on the Docker host, in a registry, and in one that can't be reached.
func TestFindImage(t *testing.T) {
	d := &registryDocker{}
	e := d.engine(t)
	login := &wire.RegistryLogin{Host: "registry.example.org", User: "ana", Password: "s3cret"}
	find := func(name string) (string, error) { return e.FindImage(t.Context(), name, login) }
	missing, err := find("registry.example.org/app:1")
	require.NoError(t, err)
	require.Empty(t, missing)
	require.Contains(t, d.login, "s3cret")
	missing, err = find("registry.example.org/none:1")
	require.NoError(t, err)
	require.Contains(t, missing, "the image registry.example.org/none:1 was not found in its registry")
	_, err = find("registry.example.org/away:1")
	require.ErrorContains(t, err, "is unreachable from this Docker host")
	missing, err = find("No Image")
	require.NoError(t, err)
	require.Contains(t, missing, "not valid")
	d.pulled, d.login = true, ""
	missing, err = find("registry.example.org/none:1")
	require.NoError(t, err)
	require.Empty(t, missing+d.login, "it is on the Docker host, and no registry is asked")
}

func TestEnsureImage_PinnedNeverUsesTheTag(t *testing.T) {
	d := &registryDocker{}
	e := d.engine(t)
	want := engine.Wanted{Image: "app:1", Exact: &wire.ExactImage{ID: otherDigest, Pinned: true}}
	for _, want.PullPolicy = range []string{"missing", "always", "never"} {
		_, _, err := e.EnsureImage(t.Context(), want, nil)
		require.ErrorContains(t, err, "the pinned image app:1 (bbbbbbbbbbbb) is not on this Docker host")
		require.False(t, d.pulled)
	}
	want.PullPolicy, want.Exact.Digest = "always", appDigest
	_, _, err := e.EnsureImage(t.Context(), want, nil)
	require.NoError(t, err)
	require.Equal(t, "docker.io/library/app "+appDigest, d.ref)
}

func TestPull_TimesOutOnlyWithoutProgress(t *testing.T) {
	t.Parallel()
	pull := func(messages []string) error {
		d := &registryDocker{messages: messages, pause: 100 * time.Millisecond}
		ctx := engine.Limited(t.Context(), 2*time.Second)
		_, _, err := d.engine(t).EnsureImage(ctx, engine.Wanted{Image: "app"}, nil)
		return err
	}
	stalled := []string{at("a", "Downloading", 3, 9), at("b", "Downloading", 5, 9), at("c", "Waiting", 0, 0)}
	require.ErrorIs(t, pull(slices.Repeat(stalled, 100)), engine.ErrTooLong)
	var extracting []string // Docker 28 counts time instead of bytes
	for i := range 25 {
		extracting = append(extracting, at("a", "Extracting", 1+i/3, 0))
	}
	require.NoError(t, pull(extracting))
}

func TestPull_UnpackingMayBeSilent(t *testing.T) {
	t.Parallel()
	pull := func(last string) error {
		messages := []string{at("a", "Pulling fs layer", 0, 0), at("b", "Pulling fs layer", 0, 0),
			at("a", "Download complete", 0, 0)}
		d := &registryDocker{messages: append(messages, slices.Repeat([]string{last}, 40)...)}
		d.pause = 100 * time.Millisecond
		ctx := engine.Limited(t.Context(), 2*time.Second)
		_, _, err := d.engine(t).EnsureImage(ctx, engine.Wanted{Image: "app"}, nil)
		return err
	}
	require.NoError(t, pull(at("b", "Download complete", 0, 0)))
	require.ErrorIs(t, pull(at("b", "Waiting", 0, 0)), engine.ErrTooLong)
}
