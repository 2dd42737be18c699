package webui_test

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestLobby_InvalidText(t *testing.T) {
	s := newSite(t)
	id := s.Container("Notebook")
	c, _ := s.Read(id)
	c.Instances, c.Parameters = spec.PerUser, map[string]string{"t": "text"}
	s.Do(&state.ContainerUpdated{Container: id, Spec: c.Spec, Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now()})
	lobby := "/containers/proxy/lobby/" + id + "?"
	for _, query := range []string{"p.t=J%F6rg", "p.t=a%00",
		"next=" + url.QueryEscape("/containers/proxy/"+id+"/?p.t=J%F6rg")} {
		got := s.get("guest", lobby+query)
		require.Equal(t, http.StatusBadRequest, got.status, query)
		require.Contains(t, got.body, "The field “p.t” contains invalid text.")
		require.Equal(t, http.StatusBadRequest, s.post("guest", lobby+query).status, query)
	}
	require.Contains(t, s.get("guest", lobby+"p.t=%F6", "Accept-Language", "de").body, "Das Feld „p.t“ enthält")
	require.Equal(t, http.StatusFound, s.post("guest", lobby+"p.t=J%C3%B6rg").status)
}

func TestLobby_KeepsTheQueryOfTheApp(t *testing.T) {
	s := newSite(t)
	id := s.Running("Browser")
	next := "/containers/proxy/" + id + "/genes?name=J%F6rg&raw=%00&p.adj=%FF"
	got := s.get("guest", "/containers/proxy/lobby/"+id+"?next="+url.QueryEscape(next))
	require.Equal(t, next, got.header.Get("Location"))
}
