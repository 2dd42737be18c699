//go:build e2e

package e2e_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func TestPoisonedCluster_StartsAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	d := &durable{Cluster: testbed.StartCluster(t, testbed.Options{
		Managers: 3,
		Shared:   true,
		Program:  testbed.Earlier(t, "71249c1"),
	})}
	leader := d.Leader()
	d.write(leader, 3)
	app := leader.Create("Parameters", map[string]any{
		"instances":  "per user",
		"parameters": map[string]string{"t": "text"},
	})
	d.confirmed = append(d.confirmed, app)
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	browser, base := &http.Client{Jar: jar, Timeout: moment}, "http://"+leader.Addr
	in, err := browser.PostForm(base+"/login/", url.Values{"username": {"admin"}, "password": {testbed.Password}})
	require.NoError(t, err)
	in.Body.Close()
	lobby := base + "/containers/proxy/lobby/" + app
	page, err := browser.Get(lobby + "?p.t=valid")
	require.NoError(t, err)
	html, err := io.ReadAll(page.Body)
	require.NoError(t, errors.Join(err, page.Body.Close()))
	csrf := regexp.MustCompile(`data-csrf="([^"]+)"`).FindSubmatch(html)
	require.NotNil(t, csrf)
	openLobby := func() (status int) { // the request that the lobby's script sends
		request, err := http.NewRequest(http.MethodPost, lobby+"?p.t=J%F6rg", nil)
		require.NoError(t, err)
		request.Header.Set("X-CSRF-Token", string(csrf[1]))
		response, err := browser.Do(request)
		if err != nil {
			return 0
		}
		response.Body.Close()
		return response.StatusCode
	}

	openLobby()
	require.NotZero(t, leader.Exit())
	require.Contains(t, leader.Output(), "invalid UTF-8")
	for _, m := range d.Managers() {
		m.Kill()
		m.Install("")
	}
	for _, m := range d.Managers() {
		m.Start()
	}
	d.whole()
	require.Equal(t, http.StatusBadRequest, openLobby())
	d.write(leader, 1)
	d.whole()
	for _, m := range d.Managers() {
		require.Contains(t, m.Output(), "rejected a Raft entry that cannot be stored")
	}
}

func TestFailingEntry_RecoveryAsDocumented(t *testing.T) {
	t.Parallel()
	d := &durable{Cluster: testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 1, Shared: true})}
	first := d.Manager(1)
	d.write(first, 3)
	for _, m := range d.Managers() {
		m.Kill()
	}
	for _, m := range d.Managers() {
		appendFailingEntry(t, m)
	}
	for _, m := range d.Managers() {
		m.Start()
	}
	reported := regexp.MustCompile(`--skip-entry (\d+)`)
	d.Wait(moment, "the first manager reports the entry", func() bool {
		for _, m := range d.Others(first) {
			if !m.Running() { // as systemd does; the first manager needs a majority to learn of the commit
				m.Start()
			}
		}
		return reported.MatchString(first.Output())
	})
	require.Equal(t, 1, first.Exit())
	for _, m := range d.Others(first) {
		m.Kill()
	}

	for _, command := range documented(t, "backups.md", "## Skip a Raft log entry") {
		args := words(command, "/var/lib/kiosc", first.Dir, "m1.example.org:7443", first.ClusterAddr(),
			"57", reported.FindStringSubmatch(first.Output())[1], "m2", "p2", "m3", "p3")[1:]
		if args[0] != "manager" {
			first.CLI(args...)
			continue
		}
		first.Start()
		first.WaitReady()
	}
	token := strings.TrimSpace(first.CLI("join-token", "manager"))
	for _, m := range d.Others(first) {
		require.NoError(t, os.RemoveAll(m.Dir))
		m.StartWith("--token", token)
	}
	d.whole()
	d.write(d.Manager(3), 1)
	d.whole()
}

// appendFailingEntry adds a truncated command to the log of a stopped manager. Its term is new, so that Raft reconciles
// logs of different lengths.
func appendFailingEntry(t *testing.T, m *testbed.Manager) {
	log, err := raftboltdb.NewBoltStore(filepath.Join(m.Dir, "raft", "raft.db"))
	require.NoError(t, err)
	defer log.Close()
	last, err := log.LastIndex()
	require.NoError(t, err)
	term := 1000 + last
	require.NoError(t, log.SetUint64([]byte("CurrentTerm"), term))
	require.NoError(t, log.StoreLog(&raft.Log{Index: last + 1, Term: term, Data: []byte{1}}))
}
