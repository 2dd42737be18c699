package webui_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// TestTheLobbyAsksForParameters of a visitor who comes without them, with wrong ones, and with right ones in a link.
func TestTheLobbyAsksForParameters(t *testing.T) {
	s := newSite(t)
	id := s.Container("Notebook")
	c, _ := s.Read(id)
	c.Spec().Instances, c.Spec().Parameters = spec.PerUser, map[string]string{"set": "text GSE[0-9]+",
		"how": "choice fast exact"}
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now()})
	lobby := "/containers/proxy/lobby/" + id

	form := s.get("guest", lobby).body
	require.Contains(t, form, `name="p.set"`)
	require.Contains(t, form, `<option value="exact">`)
	wrong := s.get("guest", lobby+"?p.set=nothing&p.how=fast").body
	require.Contains(t, wrong, `value="nothing"`)
	require.Contains(t, wrong, "required pattern: GSE[0-9]")
	waits := s.get("guest", lobby+"?next=%2Fcontainers%2Fproxy%2F"+id+"%2Fx%3Fp.set%3DGSE1%26a%3Db&p.how=fast").body
	require.Contains(t, waits, `data-values="p.how=fast&amp;p.set=GSE1"`)
	require.Contains(t, waits, `data-next="/containers/proxy/`+id+`/x?a=b"`)

	require.Equal(t, http.StatusBadRequest, s.post("guest", lobby).status, "nothing is chosen")
	require.Equal(t, http.StatusFound, s.post("guest", lobby+"?p.how=fast&p.set=GSE1").status)
	require.Contains(t, s.get("guest", lobby).body, `data-values=""`, "the visitor goes on with the instance")
	other := s.get("guest", lobby+"?p.how=fast&p.set=GSE2").body
	require.Contains(t, other, "started with different values")
	require.Contains(t, s.get("guest", lobby+"?p.how=fast&p.set=GSE2&anew=true").body, `data-values="p.how=fast`)
}
