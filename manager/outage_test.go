package manager_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager"
	"kiosc/manager/client"
)

func TestOutage_ShownAtEveryEntryPoint(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fields map[string]any
		notice string
	}{
		"volume": {map[string]any{"volumes": map[string]string{"w": "/w"}}, "volumes is unreachable"},
		"personal volume": {map[string]any{"instances": "per user", "volumes": map[string]string{"w-{user}": "/w"}},
			"volumes is unreachable"},
		"replicas": {map[string]any{"replicas": 2}, "Docker host is unreachable"},
		"seats":    {map[string]any{"instances": "seats", "seats": 5}, "Docker host is unreachable"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, func(*manager.Config) {})
			token := n.token()
			host := n.replicaHosts(1)["d0"]
			id := n.startedWith(token, c.fields)
			n.api(token, "POST", "/containers/api/open/"+id, client.OpenInput{}, &client.Seat{})
			awaitSeat := func(status string) {
				require.Eventually(t, func() bool {
					var seat client.Seat
					n.api(token, "GET", "/containers/api/open/"+id, nil, &seat)
					return seat.Status == status
				}, soon, 10*time.Millisecond, status)
			}
			awaitSeat(client.SeatReady)
			require.Eventually(t, func() bool {
				_, body := n.send(token, "GET", "/containers/api/instances/"+id, nil)
				return !strings.Contains(string(body), `"status":"starting"`)
			}, soon, 10*time.Millisecond)
			b := newBrowser(t, n)
			b.logIn("/")

			host.stop()
			awaitSeat(client.SeatUnreachable)
			var got client.Container
			n.api(token, "GET", "/containers/api/detail/"+id, nil, &got)
			require.Equal(t, []any{string(state.Running), "running", true, false},
				[]any{got.State, got.Status, got.HostUnreachable, *got.Ready})
			for _, page := range []string{"/apps/", "/containers/" + got.Project, "/containers/detail/" + id,
				"/containers/ajax/get-dynamic-details/" + id + "?as=visitor"} {
				_, body := b.send("GET", siteURL+page, nil)
				require.Contains(t, body, "host unreachable", page)
				require.NotContains(t, body, ">running<", page)
			}
			_, body := b.send("GET", siteURL+"/containers/detail/"+id, nil)
			require.Contains(t, body, c.notice)
			require.Contains(t, body, "data-since hidden", "the app's start is not the time of the outage")
			response, body := b.send("GET", siteURL+"/containers/proxy/"+id+"/", nil)
			require.Equal(t, http.StatusBadGateway, response.StatusCode)
			require.Contains(t, body, c.notice)
			require.NotContains(t, body, "starting")
		})
	}
}
