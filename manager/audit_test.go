package manager_test

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

const clientAddress = "203.0.113.7"

// auditedUser is a user with a session and a token, behind a trusted proxy.
type auditedUser struct {
	*browser
	token string
}

func (n *node) auditedUser(name string, role state.Role) auditedUser {
	if name != "admin" {
		u, err := n.m.Service().People.CreateUser(n.Context(), auth.Operator(),
			client.AccountInput{Name: name, Password: new(password)})
		require.NoError(n, err)
		if role != "" {
			require.NoError(n, n.m.Propose(n.Context(),
				&state.RoleAssigned{ID: uuid.NewString(), Project: n.demo(), User: u.ID, Role: role}))
		}
	}
	var token secret
	require.NoError(n, n.ask("POST /kioscadmin/api/tokens/create/"+name, struct{}{}, &token))
	u := auditedUser{newBrowser(n.TB, n), token.Token}
	u.send("POST", siteURL+"/login/", url.Values{"username": {name}, "password": {password}}, "X-Forwarded-For",
		clientAddress)
	return u
}

// opens requests a page, follows its redirects and returns the status.
func (u auditedUser) opens(path string) int {
	to, _ := url.Parse(siteURL + path)
	for {
		got, _ := u.send("GET", to.String(), nil, "X-Forwarded-For", clientAddress)
		if got.Header.Get("Location") == "" {
			return got.StatusCode
		}
		to, _ = got.Location()
	}
}

func (u auditedUser) calls(request string) int {
	method, path, _ := strings.Cut(request, " ")
	got, _ := u.send(method, siteURL+path, nil, "X-Forwarded-For", clientAddress, "Authorization", "token "+u.token,
		"Accept", "*/*")
	return got.StatusCode
}

// accesses returns the events about access to a project's data, as an actor sees them.
func (n *node) accesses(a auth.Actor, project string) (lines []string) {
	events, err := n.m.Service().Timeline.List(a, project, timeline.Filter{Limit: 1000})
	require.NoError(n, err)
	for _, e := range events {
		if slices.ContainsFunc([]string{"_denied", "_download", "_read", "_access"}, func(end string) bool {
			return strings.HasSuffix(e.Name, end)
		}) {
			lines = append(lines, strings.TrimSpace(e.User+e.Via+" "+e.Sentence()+" "+e.Extra[state.AddressDetail]))
		}
	}
	return lines
}

func TestAudit_RecordsWhoHadAccess(t *testing.T) {
	t.Parallel()
	layouts := map[string]func(*manager.Config){
		"path":        func(*manager.Config) {},
		"second host": withSecondHost,
		"subdomain":   withAppHosts,
	}
	for name, hosts := range layouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, hosts, func(cfg *manager.Config) {
				cfg.Site.ShareLinks = true
				cfg.Web.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			})
			n.awaitKnownLevel()
			recordsWhoHadAccess(t, n)
		})
	}
}

func recordsWhoHadAccess(t *testing.T, n *node) {
	host := &simhost.Host{Name: "d1", Accept: echo}
	stopHost := n.host(host)
	admin, guest := n.auditedUser("admin", ""), n.auditedUser("guest", state.Guest)
	outsider := n.auditedUser("outsider", "")
	anonymous := auditedUser{newBrowser(t, n), "kiosc_unknown"}
	n.auditedUser("delegate", state.Delegate)
	project, app, reviewed := n.demo(), n.started(admin.token), n.begun(admin.token, "reviewed")
	n.running(admin.token, reviewed)
	n.api(admin.token, "POST", "/containers/api/links/"+reviewed,
		map[string]any{"label": "Journal", "days": 1, "review": true}, new(shared))
	version := n.frozen(spec.Mode(""))
	file, err := n.upload(admin.token, project, "results.csv", []byte("id,diagnosis"), func() {})
	require.NoError(t, err)
	personal := state.VolumeRef{Project: project, Name: "work-" + n.actor("guest").User.ID}
	require.NoError(t, n.m.Propose(t.Context(), &state.VolumesReported{Node: n.hostStatus("d1").ID,
		Present: []state.VolumeRef{personal, {Project: project, Name: "data"}}, At: time.Now().UTC()}))
	exportPath := "/volumes/api/export/" + project + "/"
	export := "POST " + exportPath

	for range 2 {
		require.Equal(t, 200, guest.calls("GET /files/api/file/serve/"+file))
		require.Equal(t, 200, guest.opens("/files/download/"+file+"/results.csv"))
		require.Equal(t, 200, guest.opens("/containers/proxy/"+app+"/"))
		require.Equal(t, 200, admin.calls("GET /containers/api/logs/"+app))
		require.Equal(t, 200, admin.calls("GET /containers/api/logs/"+app+"/download"))
		require.Equal(t, 200, admin.opens("/containers/detail/"+app))
		for _, container := range []string{app, reviewed} {
			request := wire.FileHeader{File: file, Container: container}
			answer, _, err := host.File(t.Context(), n.cfg.ClusterListen, request)
			require.NoError(t, err)
			require.Empty(t, answer.Error)
		}

		require.Equal(t, 403, admin.calls(export+personal.Name))
		status, _ := n.send(guest.token, "POST", exportPath+"data", client.ExportVolumeInput{Snapshot: "latest"})
		require.Equal(t, 403, status)
		require.Equal(t, 403, guest.calls("GET /containers/api/logs/"+app+"/download"))
		require.Equal(t, 403, guest.opens("/containers/code/"+app+"/download"))
		require.Equal(t, 403, guest.calls("POST /containers/api/version/"+version+"/export"))
		require.Equal(t, 404, outsider.calls(export+"data"))
		require.Equal(t, 404, outsider.calls("GET /files/api/file/serve/"+file))
		require.Equal(t, 404, outsider.calls("GET /containers/proxy/"+app+"/"))
		require.Equal(t, 404, outsider.opens("/containers/proxy/"+app+"/"))

		// These leave no event.
		require.Equal(t, 404, outsider.calls(export+"unknown"))
		require.Equal(t, 404, outsider.calls("GET /files/api/file/serve/"+uuid.NewString()))
		require.Equal(t, 404, outsider.calls("GET /containers/proxy/"+reviewed+"/"))
		require.Equal(t, http.StatusUnauthorized, anonymous.calls("GET /containers/proxy/"+app+"/"))
	}
	stopHost()
	require.NoError(t, n.end()) // which reports what is waiting
	n = start(t, n.cfg)
	n.awaitKnownLevel()

	granted := []string{
		"guest[API] download file results.csv",
		"guest download file results.csv",
		"guest open app app",
		"admin[API] read the log of app",
		"admin[API] download the log of app",
		"admin read the log of app",
	}
	denied := []string{
		"admin[API] access denied: export the volume " + personal.Name,
		"guest[API] access denied: download the log of app",
		"guest access denied: download the code of app",
		"guest[API] access denied: export the version Radium (v1)",
		"outsider[API] access denied: export the volume data",
		"outsider[API] access denied: download file results.csv",
		"outsider[API] access denied: open app app",
		"outsider access denied: open app app",
	}
	byApp := []string{"app read file results.csv"}
	direct := []string{"guest[API] access denied: export a snapshot of the volume data"} // not through the proxy
	withAddresses := append(slices.Clone(byApp), direct[0]+" 127.0.0.1")
	for _, line := range slices.Concat(granted, denied) {
		withAddresses = append(withAddresses, line+" "+clientAddress)
	}
	require.ElementsMatch(t, withAddresses, n.accesses(auth.Operator(), ""))
	require.ElementsMatch(t, slices.Concat(granted, denied, direct, byApp), n.accesses(n.actor("delegate"), project))
	require.ElementsMatch(t, slices.Concat(granted, byApp), n.accesses(n.actor("guest"), project))

	events := n.m.Service().Timeline
	downloads, err := events.List(auth.Operator(), "", timeline.Filter{Name: "file_download"})
	require.NoError(t, err)
	download, err := events.Get(n.actor("delegate"), downloads[0].ID)
	require.NoError(t, err)
	require.Empty(t, download.Extra)
	var exported []byte
	require.NoError(t, n.ask("POST /timeline/api/export", nil, &exported))
	require.Regexp(t, `"user":"guest".*"event_name":"login".*"address":"`+clientAddress, string(exported))
	require.Regexp(t, `"event_name":"file_download".*"address":"`+clientAddress, string(exported))
	check, err := events.Verify(auth.Operator())
	require.NoError(t, err)
	require.Empty(t, check.Fault)
}
