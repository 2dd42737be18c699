package webui_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/service/site"
)

// boxes are the widths in the pictures of hosts, by the containers that they lead to.
func boxes(t *testing.T, page string) map[string]float64 {
	t.Helper()
	found := make(map[string]float64)
	box := regexp.MustCompile(`/detail/(\w+)"[^>]*><title>[^<]*</title><svg x="([\d.]+)%" width="([\d.]+)%"`)
	ends := 0.0
	for _, m := range box.FindAllStringSubmatch(page, -1) {
		x, err := strconv.ParseFloat(m[2], 64)
		require.NoError(t, err)
		wide, err := strconv.ParseFloat(m[3], 64)
		require.NoError(t, err)
		if x > 0 {
			require.InDelta(t, ends, x, 0.02, "boxes stand beside each other")
		}
		ends = x + wide
		require.LessOrEqual(t, ends, 100.1)
		found[m[1]] = wide
	}
	return found
}

func TestTopologyShowsWhatIsReserved(t *testing.T) {
	s := newSite(t)
	const gib = 1 << 30
	placed := func(id string, cpus float64, memory int64) site.PlacedContainer {
		return site.PlacedContainer{
			ID:            id,
			Title:         "App <" + id + ">",
			Project:       "Mice",
			AppStatus:     "running",
			Active:        true,
			ReservedCPUs:  cpus,
			ReservedBytes: memory,
		}
	}
	idle := placed("stopped", 0, 0)
	idle.Active, idle.AppStatus = false, "stopped"
	s.cluster.hosts = []site.NodeStatus{
		{ID: "h10", Name: "host-10", Health: "down", Availability: "active", CPUs: 4, MemoryBytes: 16 * gib},
		{ID: "h2", Name: "host-2", Health: "ready", Availability: "active", CPUs: 4, MemoryBytes: 16 * gib,
			ReservedCPUs: 1, ReservedBytes: 12 * gib,
			Placed: []site.PlacedContainer{placed("small", 0, 4*gib), idle, placed("none", 1, 0),
				placed("large", 0, 8*gib)}},
		{ID: "h3", Name: "host-3", Health: "ready", Availability: "drain", CPUs: 4, MemoryBytes: 16 * gib},
	}
	page := s.get("root", "/kioscadmin/overview/topology")
	require.Equal(t, http.StatusOK, page.status)
	require.Equal(t, map[string]float64{"large": 50, "small": 25}, boxes(t, page.body))
	for _, text := range []string{"3 Docker hosts. 1 not ready. 1 draining. 4 GiB of 16 GiB free on active hosts.",
		"12 GiB of 16 GiB reserved", "Mice / App &lt;large&gt;, running, 8 GiB reserved", "/containers/detail/none",
		"1 not running", "/containers/detail/stopped", "/node/detail/h2", ">down<", ">draining<"} {
		require.Contains(t, page.body, text)
	}
	require.Less(t, strings.Index(page.body, ">host-2<"), strings.Index(page.body, ">host-10<"))
	require.Equal(t, map[string]float64{"none": 25}, boxes(t, s.get("root",
		"/kioscadmin/overview/topology?by=cpu").body))
	require.Equal(t, http.StatusForbidden, s.get("owner", "/kioscadmin/overview/topology").status)

	// What is too small to be seen is drawn larger, and all have room.
	s.cluster.hosts = s.cluster.hosts[1:2]
	s.cluster.hosts[0].Placed = nil
	for i := range 200 {
		s.cluster.hosts[0].Placed = append(s.cluster.hosts[0].Placed, placed(fmt.Sprint("tiny", i), 0, gib/100))
	}
	require.Len(t, boxes(t, s.get("root", "/kioscadmin/overview/topology").body), 200)
}
