package manager_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/node/disk"
	"kiosc/manager/service/site"
)

// log is the whole log of a container.
func (n *node) log(token, container string) string {
	n.Helper()
	var page struct{ Lines []string }
	n.api(token, http.MethodGet, "/containers/api/logs/"+container, nil, &page)
	return strings.Join(page.Lines, "\n")
}

// TestScarceRoom_OfAnotherManager has a second manager whose disk is always nearly full. The first one keeps files and
// lines of containers out, until the second one is gone.
func TestScarceRoom_OfAnotherManager(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	host := &simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}}
	n.host(host)
	token := n.token()
	app := n.started(token)
	var projects []described
	n.api(token, http.MethodGet, "/project/api/list", nil, &projects)
	log, err := host.OpenLog(t.Context(), n.cfg.ClusterListen, app)
	require.NoError(t, err)
	defer log.Close()
	require.NoError(t, log.Write("before"))

	cfg := config(t, "m2")
	cfg.Join, cfg.Token, cfg.DiskMark = []string{n.cfg.ClusterListen}, n.joinToken("manager", false),
		disk.Threshold{Percent: 100}
	full := start(t, cfg)
	n.wait("the first one knows", func(s site.ClusterStatus) bool {
		return len(s.Nodes) == 3 && len(s.Nodes[1].Warnings) > 0 && s.Nodes[1].DiskSize > 0
	})
	_, err = n.upload(token, projects[0].UUID, "a", []byte("aa"), func() {})
	require.ErrorContains(t, err, `507: {"detail":"Uploads are disabled`)
	require.NoError(t, log.Write("dropped 1", "dropped 2"))
	require.NoError(t, log.Write("dropped 3"))
	lines := n.log(token, app)
	require.Contains(t, lines, "before")
	require.NotContains(t, lines, "dropped")

	require.Eventually(t, func() bool { // once it votes
		err = n.ask("DELETE /kioscadmin/api/nodes/delete/m2", nil, nil)
		return err == nil
	}, soon, 100*time.Millisecond, "%v", err)
	<-full.done
	full.done <- nil
	require.Eventually(t, func() bool {
		_, err = n.upload(token, projects[0].UUID, "a", []byte("aa"), func() {})
		return err == nil
	}, soon, 200*time.Millisecond, "%v", err)
	require.NoError(t, log.Write("after"))
	lines = n.log(token, app)
	require.Contains(t, lines, "3 lines were dropped here because the managers were low on disk space.")
	require.NotContains(t, lines, "dropped 1")
	require.Less(t, strings.Index(lines, "3 lines"), strings.Index(lines, "after"))
}

// TestScarceRoom_WhenALogEnds has the last line of a log tell how many are missing.
func TestScarceRoom_WhenALogEnds(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.DiskMark = true, disk.Threshold{Percent: 100}
	n := start(t, cfg)
	host := &simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}}
	n.host(host)
	token := n.token()
	app := n.started(token)
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	log, err := host.OpenLog(ctx, n.cfg.ClusterListen, app)
	require.NoError(t, err)
	require.NoError(t, log.Write("x"))
	log.Close()
	require.Eventually(t, func() bool { return strings.Contains(n.log(token, app), "1 line was dropped") }, soon,
		50*time.Millisecond)
}
