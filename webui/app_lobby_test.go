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
	c.Spec().Instances, c.Spec().Parameters = spec.PerUser, map[string]string{"t": "text"}
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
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

func TestLobby_AClickStartsTheApp(t *testing.T) {
	for mode, instances := range map[string]spec.Mode{"shared": spec.Shared, "per user": spec.PerUser, "seats": spec.Seats} {
		t.Run(mode, func(t *testing.T) {
			s := newSite(t)
			id := s.Container("App")
			s.Edit(id, func(s *spec.Spec) {
				if s.Instances = instances; instances == spec.Seats {
					s.Seats = 2
				}
			})
			lobby := "/containers/proxy/lobby/" + id
			click := []string{"Sec-Fetch-User", "?1", "Sec-Fetch-Site", "same-origin"}
			for _, headers := range [][]string{
				nil,
				{"Sec-Fetch-Site", "same-origin"},
				{"Sec-Fetch-User", "?1", "Sec-Fetch-Site", "same-site"},
				{"Sec-Fetch-User", "?1", "Sec-Fetch-Site", "cross-site"},
				append([]string{"Sec-Purpose", "prefetch"}, click...),
			} {
				require.NotContains(t, s.get("guest", lobby, headers...).body, "data-started", headers)
			}
			require.Equal(t, http.StatusFound, s.get("", lobby, click...).status)
			require.Empty(t, s.PendingInstances())

			page := s.get("guest", lobby, click...).body
			require.Contains(t, page, "data-started")
			require.Contains(t, page, `<noscript><meta http-equiv="refresh"`)
			require.Len(t, s.PendingInstances(), 1)
			require.NotContains(t, s.get("guest", lobby, click...).body, "data-started")
			require.Len(t, s.PendingInstances(), 1)
		})
	}
}
