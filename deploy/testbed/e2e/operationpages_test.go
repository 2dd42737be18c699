//go:build e2e

package e2e_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func TestOperationPages_FollowPublishing(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	app := k.Create("Atlas", map[string]any{"volumes": map[string]string{"course": "/data"}})
	k.Act("start", app)
	k.WaitState(stepTimeout, app, "running")
	b := open(t, "http://"+k.Addr)
	logIn(b)
	b.visit("/containers/publish/" + app)
	b.do(chromedp.Click("form.publish button"))
	b.shows("Version v1 was published.")
	id := strings.TrimSpace(k.CLI("operation", "ls", "--all", "--kind", "publish", "--quiet"))
	require.Contains(t, k.CLI("operation", "wait", id), "succeeded")
	b.inspect("operation", "/operations/detail/"+id)
	b.inspect("operations", "/kioscadmin/overview/operations?all=true")
}
