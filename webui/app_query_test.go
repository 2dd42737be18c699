package webui_test

import (
	"crypto/sha256"
	"net/http"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func (s *testSite) declare(id, name, kind string) (lobby string) {
	c, _ := s.Read(id)
	c.Spec().Instances, c.Spec().Parameters = spec.PerUser, map[string]string{name: kind}
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now()})
	return "/containers/proxy/lobby/" + id
}

func TestLobby_ConfirmationIsForOneSeat(t *testing.T) {
	s := newSite(t)
	lobby := s.declare(s.Container("Atlas"), "d", "choice a b c")
	require.Contains(t, s.get("guest", lobby+"?p.d=b").body, `data-replaces="false"`)
	s.post("guest", lobby+"?p.d=a") // in another tab
	stale := s.post("guest", lobby+"?p.d=b", "anew", "false")
	require.Equal(t, http.StatusConflict, stale.status)
	require.NotEmpty(t, stale.header.Get("Kiosc-Question"))

	seat := regexp.MustCompile(`name="anew" value="(\w+)"`).FindStringSubmatch(s.get("guest", lobby+"?p.d=b").body)[1]
	require.Equal(t, http.StatusFound, s.post("guest", lobby+"?p.d=b", "anew", seat).status)
	require.Contains(t, s.get("guest", lobby+"?p.d=c&anew="+seat).body, "started with different values")
}

func TestLobby_ChoiceRemovedWhileWaiting(t *testing.T) {
	s := newSite(t)
	lobby := s.declare(s.Container("Atlas"), "d", "choice a c")
	require.NotEmpty(t, s.post("guest", lobby+"?p.d=b", "anew", "false").header.Get("Kiosc-Question"))
	require.Regexp(t, `<select[^>]*>\s*<option value="">`, s.get("guest", lobby+"?p.d=b").body, "a is not preselected")
}

func TestLobby_FilesWithTheSameName(t *testing.T) {
	s := newSite(t)
	id := s.Container("Atlas")
	lobby := s.declare(id, "table", "file")
	var want []apps.FileOption
	for _, name := range []string{"control", "tumor"} {
		folder := state.Folder{ID: uuid.NewString(), Project: s.Project, Name: name}
		file := state.File{ID: uuid.NewString(), Project: s.Project, Folder: folder.ID, Name: "counts.csv",
			ContentType: "text/csv"}
		s.Do(&state.FolderAdded{Folder: folder})
		s.Do(&state.FileAdded{File: file, Content: state.UploadedContent{Upload: file.ID, Hash: sha256.New().Sum(nil)}})
		require.Contains(t, s.get("guest", lobby).body, `<option value="`+file.ID+`">`+name+"/counts.csv<")
		want = append(want, apps.FileOption{ID: file.ID, Path: name + "/counts.csv"})
	}
	byLink, err := s.Service.Apps.Parameters(auth.Actor{User: state.User{Name: "link:Ana"}, App: id}, id)
	require.NoError(t, err)
	require.Equal(t, want, byLink[0].Files)
	require.Contains(t, s.get("guest", lobby+"?p.table="+uuid.NewString()).body, "This file does not exist")
}

func TestShortURL_KeepsTheQuery(t *testing.T) {
	s := newSite(t)
	id := s.Running("Atlas")
	for _, query := range []string{"gene=TP53&p.adj=0.05", "next=2&anew=x", "_inputs_&a=%22b%22&a=c;d"} {
		lobby := s.get("guest", "/apps/atlas?"+query).header.Get("Location")
		require.Equal(t, "/containers/proxy/"+id+"/app/?"+query, s.get("guest", lobby).header.Get("Location"))
	}
	bar := "/containers/proxy/" + id + "/.kiosc/bar?to=%2Fx"
	got := s.get("guest", "/containers/proxy/lobby/"+id+"?next="+url.QueryEscape(bar+"&a=1")+"&to=2")
	require.Equal(t, bar+url.QueryEscape("?a=1&to=2"), got.header.Get("Location"))

	s.Container("Atlas!")
	require.Contains(t, s.get("guest", "/apps/atlas?p.d=b").body, `href="/containers/proxy/lobby/`+id+`?p.d=b"`)
}

func TestLobby_ValueAppendedToAURLThatHasOne(t *testing.T) {
	s := newSite(t)
	id := s.Container("Atlas")
	lobby, app := s.declare(id, "d", "choice a b"), "/containers/proxy/"+id
	for _, query := range []string{
		"p.d=a&p.d=b",
		"next=" + url.QueryEscape(app+"/?p.d=a&p.d=b"),
		"next=" + url.QueryEscape(app+"/.kiosc/bar?to=%2F%3Fp.d%3Da&p.d=b"),
	} {
		page := s.get("guest", lobby+"?"+query).body
		require.Contains(t, page, "The URL has different values for this parameter.", query)
		require.Regexp(t, `<option value="" selected>`, page, query)
		require.NotRegexp(t, `name="next" value="[^"]*p\.d`, page, "the answer must be the only value")
		require.Equal(t, http.StatusBadRequest, s.post("guest", lobby+"?"+query).status, query)
	}
	page := s.get("guest", lobby+"?next="+url.QueryEscape(app+"/?p.d=a")+"&p.d=b").body
	require.Contains(t, page, `data-values="p.d=b"`, "the lobby's own query overrides next")
}

func TestLobby_FormExplainsItself(t *testing.T) {
	s := newSite(t)
	lobby := s.declare(s.Container("Atlas"), "k", "number -1 1")
	require.NotContains(t, s.get("guest", lobby).body, `inputmode="numeric"`)
	s.post("guest", lobby+"?p.k=0.5")
	question := s.get("guest", lobby+"?p.k=-0.5").body
	require.Contains(t, question, "Current value: 0.5")
	require.Contains(t, question, ">Switch to these values<")

	require.Contains(t, s.get("guest", s.declare(s.Container("Viewer"), "table", "file")).body, "has no files")
}

func TestOwnPage_SharedInstance(t *testing.T) {
	eachSharedMode := map[string]func(*spec.Spec){
		"single":   func(*spec.Spec) {},
		"replicas": func(c *spec.Spec) { c.Replicas = 2 },
		"seats":    func(c *spec.Spec) { c.Instances, c.Seats = spec.Seats, 5 },
	}
	for mode, change := range eachSharedMode {
		t.Run(mode, func(t *testing.T) {
			s := newSite(t)
			id := s.Container("Atlas")
			s.Edit(id, change)
			s.post("guest", "/containers/proxy/lobby/"+id)
			for _, in := range s.PendingInstances() {
				s.Report(in.ID, state.Running)
			}
			for _, action := range []string{"restart", "delete"} {
				s.post("guest", "/containers/own/"+id+"/"+action)
				require.Empty(t, s.PendingInstances(), action)
			}
			page := s.get("guest", "/containers/own/"+id).body
			require.Contains(t, page, "shared with other users")
			require.NotContains(t, page, "Only you use")
			require.NotContains(t, page, `action="/containers/own/`)
		})
	}
}

func TestShortURL_OpensAPageBelowTheBar(t *testing.T) {
	s := newSite(t)
	id := s.Running("Atlas")
	c, _ := s.Read(id)
	c.Spec().Bar = true
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now()})
	lobby := s.get("guest", "/apps/atlas/a%20b/?x=1").header.Get("Location")
	require.Equal(t, "/containers/proxy/"+id+"/.kiosc/bar?to="+url.QueryEscape("/a%20b/?x=1"),
		s.get("guest", lobby).header.Get("Location"))
	require.Equal(t, http.StatusNotFound, s.get("guest", "/apps/unknown/a").status)
}
