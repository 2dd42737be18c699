//go:build e2e && soak

package e2e_test

import (
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoakVolumePages_FromAnOutageToErasure follows a guest's personal volume on real Docker hosts.
func TestSoakVolumePages_FromAnOutageToErasure(t *testing.T) {
	c := snapshotSite{testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 2, Grace: 10 * time.Second,
		ManagerEnv: []string{testbed.SingleOrigin}})} // the load balancer has one port
	c.CLI("node", "drain", "d2")
	app := c.Create("Notebook", map[string]any{"instances": "per user", "volumes": map[string]string{"w-{user}": "/w"}})
	password := strings.TrimSpace(c.CLI("user", "add", "ana"))
	c.CLI("member", "add", "Demo", "ana", "guest")
	ana, lobby := open(t, balance(t, c.Managers())), "/containers/proxy/lobby/"+app
	ana.visit("/")
	ana.do(chromedp.SendKeys("#username", "ana"), chromedp.SendKeys("#password", password),
		chromedp.Click("form button"))
	ana.shows("Demo")
	ana.visit(lobby)
	ana.until("the app opens", `!location.pathname.includes("/lobby/")`)
	c.CLI("node", "activate", "d2")
	ana.inspect("my-volumes", "/volumes/")
	page := ana.href(`a[href*="/volumes/detail/"]`)
	name := filepath.Base(page)
	c.shell("d1", name, "echo saved >notes")
	ana.visit(page)
	ana.press(`[formaction*="/snapshot/"]`)
	ana.shows("succeeded")
	c.shell("d1", name, "echo unsaved >>notes; sync")
	require.Contains(t, c.FailingCLI("volume", "export", "Demo", name, "-"), "only its user")

	t.Log("the host fails, and the app's URL leads to the restore")
	c.Machines.Kill("d1", testbed.PowerOff)
	c.Agent(1).Kill()
	ana.shows("Restore on another host")
	ana.visit("/containers/proxy/" + app + "/")
	ana.do(chromedp.Click(`a[href*="/lobby/"]`))
	ana.shows("Its recovery point is")
	ana.inspect("lobby-outage", lobby)
	ana.inspect("app-outage", "/containers/detail/"+app)
	ana.inspect("volume-outage", ana.href(`.alert a[href*="/volumes/detail/"]`))
	ana.confirm(`.alert [formaction*="/restore/"]`)
	ana.shows("The snapshot was restored on d2.")
	require.Equal(t, "saved\n", c.shell("d2", name, "cat notes"))

	t.Log("the host returns with a conflict")
	c.Machines.Restart("d1")
	c.Agent(1).Start()
	const conflict = `[formaction*="/export/"][formaction*="conflict"]`
	ana.until("the conflict is offered", `document.querySelector('`+conflict+`')`)
	ana.inspect("volume-conflict", page)
	require.Contains(t, string(ana.download(conflict, "w-ana-d1.tar")), "saved\nunsaved\n")

	t.Log("a drain says that the conflict blocks the only target")
	admin := open(t, ana.base)
	logIn(admin)
	c.CLI("volume", "import", "Demo", "idle", tarFile(t, "notes", "idle"))
	c.CLI("node", "drain", "d2", "--now", "--detach")
	admin.visit("/kioscadmin/overview/nodes")
	admin.shows("d1 has a conflicting copy")
	admin.inspect("nodes-drain", "/kioscadmin/overview/nodes")
	c.CLI("node", "activate", "d2")
	admin.inspect("volume-admin", page)
	admin.inspect("project-volumes", "/volumes/project/"+c.Project())

	t.Log("erasing reaches the running instance, the store and a host that is down")
	c.Agent(1).Kill()
	c.CLI("user", "deactivate", "ana")
	admin.visit("/kioscadmin/overview/users")
	admin.visit(admin.href(`tr:has(.text-bg-danger) a[href*="/users/detail/"]`))
	admin.inspect("erase", admin.href(`a[href*="/erase/"]`))
	admin.do(chromedp.Click("main .btn-danger"))
	admin.shows("were erased")
	c.Wait(settling, "the current copy is gone", func() bool { return c.dockerVolume("d2", name) == "" })
	require.NotEmpty(t, c.dockerVolume("d1", name))
	c.Agent(1).Start()
	c.Wait(settling, "the conflict is gone", func() bool { return c.dockerVolume("d1", name) == "" })
	c.Wait(settling, "the snapshots are gone", func() (gone bool) {
		gone = true
		_ = filepath.WalkDir(c.Manager(1).Dir, func(path string, d fs.DirEntry, err error) error {
			gone = gone && (err != nil || d.IsDir() || !strings.Contains(path, name))
			return nil
		})
		return gone
	})
	require.NotContains(t, c.CLI("volume", "ls", "--deleted"), "ana")
}
