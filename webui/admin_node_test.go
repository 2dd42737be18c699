package webui_test

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
	"kiosc/manager/service/site"
)

const hostPage = site.NodePage + hostID

func (s *testSite) hostWithApp() *site.NodeStatus {
	s.cluster.hosts = []site.NodeStatus{{
		ID:            hostID,
		Name:          "docker-1",
		Role:          "agent",
		Health:        "ready",
		Availability:  "active",
		Version:       "1.2.3",
		DockerVersion: "27.1",
		CPUs:          4,
		ReservedCPUs:  1.5,
		MemoryBytes:   16 << 30,
		ReservedBytes: 4 << 30,
		DiskSize:      100 << 30,
		DiskFree:      70 << 30,
		Containers:    1,
		Active:        1,
		Labels:        map[string]string{"gpu": "true"},
		Placed: []site.PlacedContainer{
			{ID: s.Running("Atlas"), Title: "Atlas", Project: "Mice", AppStatus: "running", Active: true},
		},
	}}
	return &s.cluster.hosts[0]
}

func TestHostPage_ShowsTheHost(t *testing.T) {
	s := newSite(t)
	host := s.hostWithApp()
	s.Volume("notebooks")
	page := s.get("root", hostPage)
	require.Equal(t, http.StatusOK, page.status)
	for _, text := range []string{"<h1>docker-1</h1>", "1.2.3", "27.1", "1.5 of 4", "4 GiB of 16 GiB",
		"30 GiB of 100 GiB",
		"gpu=true", "/containers/detail/" + host.Placed[0].ID, ">running<", ">notebooks<", "nginx:1",
		`data-figures="/containers/ajax/figures/node/` + hostID, "/kioscadmin/node/drain/" + hostID} {
		require.Contains(t, page.body, text)
	}
	for _, from := range []string{"", "/nodes", "/topology", "/docker"} {
		require.Contains(t, s.get("root", "/kioscadmin/overview"+from).body, `href="`+hostPage+`"`, from)
	}
	require.Equal(t, hostPage, s.get("root", "/kioscadmin/overview/nodes?node="+hostID).header.Get("Location"))
	require.Equal(t, http.StatusNotFound, s.get("root", site.NodePage+uuid.NewString()).status)
	require.Equal(t, http.StatusForbidden, s.get("owner", hostPage).status)
}

func TestHostPage_DownHostHasNoRunningInstances(t *testing.T) {
	s := newSite(t)
	host := s.hostWithApp()
	for _, host.Health = range []string{"down", "no-docker"} {
		page := s.get("root", hostPage).body
		require.Contains(t, page, "the state of its instances is unknown")
		require.Contains(t, page, ">unknown<")
		require.NotContains(t, page, ">running<")
		require.NotContains(t, page, "nginx:1")
		require.Contains(t, s.get("root", "/kioscadmin/overview/topology").body, "Mice / Atlas, unknown")
	}
}

func TestHostPage_ShowsDrainProgress(t *testing.T) {
	s := newSite(t)
	host := s.hostWithApp()
	s.Volume("notebooks")
	form := url.Values{"csrf_token": {auth.CSRFToken(s.Sessions["root"])}}
	got := s.send("root", http.MethodPost, "/kioscadmin/node/drain/"+hostID, form, "Referer",
		"http://"+s.Addr+hostPage)
	require.Equal(t, hostPage, got.header.Get("Location"))
	host.Availability, host.DrainBy, host.ImageStep = "drain", new(time.Now().Add(time.Hour)), "Copying atlas:2"
	page := s.get("root", hostPage).body
	for _, text := range []string{"<dt>Remaining instances</dt><dd>1</dd>", "Copying atlas:2",
		"1 volume is still on this host.", "/kioscadmin/node/activate/" + hostID} {
		require.Contains(t, page, text)
	}
}
