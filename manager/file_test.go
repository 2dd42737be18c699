package manager_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/service/files"
)

// upload sends a file, whose content pause may interrupt: it is called after the first half.
func (n *node) upload(token, project, name string, content []byte, pause func()) (id string, err error) {
	body, to := io.Pipe()
	form := multipart.NewWriter(to)
	go func() {
		form.WriteField("name", name)
		part, err := form.CreateFormFile("file", name)
		if err != nil {
			return // it was answered already, and nobody reads on
		}
		part.Write(content[:len(content)/2])
		pause()
		part.Write(content[len(content)/2:])
		to.CloseWithError(form.Close())
	}()
	r, err := http.NewRequest(http.MethodPost, "http://"+n.m.Addr()+"/files/api/file/list-create/"+project, body)
	if err != nil {
		return "", err
	}
	r.Header.Set("Authorization", "token "+token)
	r.Header.Set("Content-Type", form.FormDataContentType())
	client := http.Client{Timeout: 2 * soon}
	defer client.CloseIdleConnections()
	answer, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusCreated {
		return "", fmt.Errorf("%d: %s (%w)", answer.StatusCode, text, err)
	}
	var made described
	return made.UUID, json.Unmarshal(text, &made)
}

func (n *node) serve(token, file string) ([]byte, error) {
	r, err := http.NewRequest(http.MethodGet, "http://"+n.m.Addr()+"/files/api/file/serve/"+file, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "token "+token)
	client := http.Client{Timeout: soon}
	defer client.CloseIdleConnections()
	answer, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	return io.ReadAll(answer.Body)
}

// severalChunks is the size of a file that goes in as five entries of the log.
const severalChunks = 1 << 20

// contentOf is not the same for different n.
func contentOf(n, size int) []byte {
	seed := sha256.Sum256(fmt.Append(nil, n))
	return bytes.Repeat(seed[:], size/len(seed))
}

// uploads sends files through all managers at once and reads each from all.
func uploads(t *testing.T, all []*node, token, project string) {
	t.Helper()
	term := all[0].status().Term
	for _, n := range all {
		require.Eventually(t, func() bool { return n.try(token, http.MethodGet, "/project/api/list") == http.StatusOK },
			soon, 10*time.Millisecond,
			"the token is known here, too")
	}
	ids, errs := make([]string, 6), make([]error, 6)
	var running sync.WaitGroup
	for i := range ids {
		running.Go(func() {
			errs[i] = errors.New("503") // as a client that is told to try again
			for end := time.Now().Add(2 * soon); errs[i] != nil && strings.HasPrefix(errs[i].Error(), "503") &&
				time.Now().Before(end); {
				ids[i], errs[i] = all[i%3].upload(token, project, fmt.Sprint("file", i), contentOf(i, severalChunks),
					func() {})
			}
		})
	}
	running.Wait()
	for i, id := range ids {
		require.NoError(t, errs[i])
		for _, n := range all {
			require.Eventually(t, func() bool { // a manager that took no part may be a moment behind
				got, err := n.serve(token, id)
				return err == nil && bytes.Equal(contentOf(i, severalChunks), got)
			}, soon, 10*time.Millisecond)
		}
	}
	t.Logf("%d elections during the uploads", all[0].status().Term-term) // none on a machine that isn't overloaded
}

// agentsAskForTheirContainersOnly has hosts ask each manager, of which two follow, for small files and for the place in
// a log. Agents may ask again and again, so that no question is to be written down.
func agentsAskForTheirContainersOnly(t *testing.T, all []*node) {
	first, _ := leader(all)
	token := first.token()
	hosts, ordered := []*simhost.Host{{Name: "one"}, {Name: "two"}}, make(chan int, 100)
	for i, h := range hosts {
		h.Ordered = func(*wire.Order) { ordered <- i }
		first.host(h)
	}
	id := first.started(token)
	var projects []described
	var made described
	first.api(token, http.MethodGet, "/project/api/list", nil, &projects)
	content := contentOf(1, 100_000)
	mine, err := first.upload(token, projects[0].UUID, "mine", content, func() {})
	require.NoError(t, err)
	first.api(token, http.MethodPost, "/project/api/create", map[string]any{"title": "Category", "type": "CATEGORY"},
		&made)
	first.api(token, http.MethodPost, "/project/api/create",
		map[string]any{"title": "Other", "type": "PROJECT", "parent": made.UUID}, &made)
	theirs, err := first.upload(token, made.UUID, "theirs", content, func() {})
	require.NoError(t, err)
	at := <-ordered
	home, other := hosts[at], hosts[1-at]
	ctx, cancel := context.WithTimeout(context.Background(), 5*soon)
	defer cancel()
	// Background work writes at any time, so each request is measured alone.
	writes := func(request func()) uint64 {
		before := first.status().Index
		request()
		return first.status().Index - before
	}
	place := func(h *simhost.Host, n *node, docker string) (answer any) {
		t.Helper()
		require.Eventually(t, func() bool { // a manager that is behind with such questions refuses one
			var err error
			answer, err = h.Log(ctx, n.cfg.ClusterListen, wire.LogsHeader{Container: id, DockerID: docker})
			return err == nil
		}, soon, 10*time.Millisecond)
		return answer
	}
	for _, n := range all {
		var byLogs, byFiles []uint64
		for range 4 {
			byLogs = append(byLogs, writes(func() {
				require.Equal(t, &wire.Refusal{Reason: "The container is no longer on this Docker host.", Final: true},
					place(other, n, "gone"))
			}))
		}
		require.Equal(t, &wire.LogsCursor{MaxLine: wire.MaxLine}, place(home, n, "new"))
		ask := func(h *simhost.Host, file, container string) (bool, []byte) {
			t.Helper()
			answer, got, err := h.File(ctx, n.cfg.ClusterListen, wire.FileHeader{File: file, Container: container})
			require.NoError(t, err)
			return answer.Missing, got
		}
		missing, got := ask(home, mine, id)
		require.False(t, missing)
		require.True(t, bytes.Equal(content, got))
		for _, c := range []struct {
			host            *simhost.Host
			file, container string
		}{{other, mine, id}, {home, theirs, id}, {home, mine, "unknown"}, {home, "unknown", id}} {
			byFiles = append(byFiles, writes(func() { missing, got = ask(c.host, c.file, c.container) }))
			require.True(t, missing)
			require.Empty(t, got)
		}
		require.Contains(t, byLogs, uint64(0))
		require.Contains(t, byFiles, uint64(0))
	}
	first.api(token, http.MethodPost, "/containers/api/stop/"+id, nil, &struct{}{})
	require.Eventually(t, func() bool {
		var now described
		first.api(token, http.MethodGet, "/containers/api/detail/"+id, nil, &now)
		return now.State == "exited"
	}, soon, 20*time.Millisecond)
	require.Eventually(t, func() bool { // without a leader, the manager reports an error instead
		answer, _, err := home.File(ctx, first.cfg.ClusterListen, wire.FileHeader{File: mine, Container: id})
		return err == nil && answer.Missing
	}, soon, 20*time.Millisecond, "it no longer runs")
}

// TestSmallFilesSwitchedOff has a manager that was started without them, after there were some.
func TestSmallFilesSwitchedOff(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	n := start(t, cfg)
	token := n.token()
	orders := make(chan *wire.Order, 10)
	ordered := func(o *wire.Order) { orders <- o }
	stop := n.host(&simhost.Host{Name: "one", Ordered: ordered})
	id := n.started(token)
	require.Equal(t, files.DefaultWebServer, (<-orders).Spec.FileHost)
	var projects []described
	n.api(token, http.MethodGet, "/project/api/list", nil, &projects)
	project := projects[0].UUID
	file, err := n.upload(token, project, "mine", contentOf(1, 1000), func() {})
	require.NoError(t, err)

	pages := func() (all string) {
		t.Helper()
		b := newBrowser(t, n)
		answer, body := b.send("POST", "http://kiosc.test/login/",
			url.Values{"username": {"admin"}, "password": {password}})
		require.Equal(t, http.StatusFound, answer.StatusCode, body)
		for _, page := range []string{"/project/", "/containers/", "/containers/create/"} {
			answer, body := b.send("GET", "http://kiosc.test"+page+project+"?blank=true", nil)
			require.Equal(t, http.StatusOK, answer.StatusCode, body)
			all += body
		}
		return all
	}
	require.Contains(t, pages(), "/files/"+project)
	require.Contains(t, pages(), file)

	stop()
	require.NoError(t, n.end())
	cfg.Bootstrap, cfg.Site.Files.Off = false, true
	n = start(t, cfg)
	require.Eventually(t, func() bool { return n.try(token, http.MethodGet, "/project/api/list") == http.StatusOK },
		soon, 10*time.Millisecond)
	require.NotContains(t, pages(), "/files/")
	require.NotContains(t, pages(), file)
	for _, address := range []string{"/files/" + project, "/files/api/file/list-create/" + project,
		"/files/api/file/serve/" + file} {
		require.Equal(t, http.StatusNotFound, n.try(token, http.MethodGet, address), address)
	}
	_, err = n.upload(token, project, "more", contentOf(1, 1000), func() {})
	require.ErrorContains(t, err, "404")
	require.NoError(t, n.ask("DELETE /kioscadmin/api/nodes/delete/one?force=true", nil, nil))
	h := &simhost.Host{Name: "two", Ordered: ordered}
	stop = n.host(h)
	n.running(token, id) // it moves there by itself
	require.Empty(t, (<-orders).Spec.FileHost)
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	answer, _, err := h.File(ctx, cfg.ClusterListen, wire.FileHeader{File: file, Container: id})
	require.NoError(t, err)
	require.True(t, answer.Missing)

	stop()
	require.NoError(t, n.end())
	cfg.Site.Files.Off = false
	n = start(t, cfg)
	require.Eventually(t, func() bool {
		content, err := n.serve(token, file)
		return err == nil && bytes.Equal(contentOf(1, 1000), content)
	}, soon, 10*time.Millisecond, "it was kept")
}
