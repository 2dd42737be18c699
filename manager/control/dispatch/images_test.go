package dispatch_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

// loadTime is how long the simulated archive takes to load an image, or to fail.
const loadTime = 5 * time.Second

// imageSite simulates hosts without a registry, and an archive that is their only source for the one image.
type imageSite struct {
	*fixture
	mu sync.Mutex
	// has, broken and orders are by node. The archive cannot load the image on a broken one.
	has, broken map[string]bool
	orders      map[string][]wire.Spec
	// loads are the nodes of the attempts. loading and jobs count the running ones, and all jobs.
	loads         []string
	loading, jobs int
}

func runWithImages(t *testing.T, test func(t *testing.T, s *imageSite)) {
	run(t, func(t *testing.T, f *fixture) {
		s := &imageSite{fixture: f, has: make(map[string]bool), broken: make(map[string]bool),
			orders: make(map[string][]wire.Spec)}
		f.m1.stop()
		f.m1 = f.manager("m2", func(cfg *dispatch.Config) { cfg.Transfers, cfg.Supply.Images = s, s.load })
		f.m1.lead()
		test(t, s)
	})
}

func (s *imageSite) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// pass lets time pass, and calls f while the simulation stands still.
func (s *imageSite) pass(d time.Duration, f func()) {
	memory.Pass(d)
	s.with(f)
}

func (s *imageSite) host(name string, has, broken bool) *memory.Host {
	s.with(func() { s.has[name], s.broken[name] = has, broken })
	h := s.Host(name)
	h.SupportsBundles = true
	h.Ordered = func(o *wire.Order) { s.with(func() { s.orders[name] = append(s.orders[name], o.Spec) }) }
	h.LacksImage = func(o *wire.Order) (lacks bool) {
		s.with(func() { lacks = o.Spec.ImageOnRequest && !s.has[name] })
		return lacks
	}
	h.Connect(s.m1.Manager)
	return h
}

func (s *imageSite) Run(_ context.Context, node string, call transfer.Call) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs++
	switch call.Job.(type) {
	case transfer.FindImage, transfer.PullImage:
		if s.has[node] {
			*call.Result.(*transfer.ImageResult) = transfer.ImageResult{ID: runtimeImage.ID}
			return nil
		}
	}
	return new(transfer.Failure)
}

func (s *imageSite) load(ctx context.Context, node string, _ transfer.Image,
	progress func(transfer.Progress)) (exact *wire.ExactImage, err error) {
	s.with(func() { s.loads, s.loading = append(s.loads, node), s.loading+1 })
	defer s.with(func() { s.loading-- })
	progress(transfer.Progress{Done: 1, Total: 2})
	select {
	case <-time.After(loadTime):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken[node] {
		return nil, errors.New("the disk is broken")
	}
	s.has[node] = true
	return &wire.ExactImage{ID: runtimeImage.ID}, nil
}

func (s *imageSite) drainNow(node string) time.Time {
	memory.Pass(time.Second) // until all hosts have sent their inventories
	by := time.Now().UTC()
	s.Do(&state.NodeAvailabilitySet{Node: node, Availability: state.Draining, DrainBy: by})
	return by
}

func (s *imageSite) step(id string) string {
	text, _ := s.m1.Progress(id)
	return text.String()
}

func TestImages_StartThatNeedsNothingRunsNoJob(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		d1 := s.host("d1", true, false)
		s.container("c1", nil)
		s.pass(0, func() {
			require.Len(t, s.orders["d1"], 1)
			require.Zero(t, s.jobs)
		})
		s.requireOn(d1, "c1")
	})
}

func TestImages_PlacementPrefersAHolder(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		s.host("d1", false, false)
		d2 := s.host("d2", true, false)
		s.container("c1", nil)
		memory.Pass(time.Second)
		s.requireOn(d2, "c1")
	})
}

func TestImages_AreCopiedOnRequest(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		d1 := s.host("d1", false, false)
		s.container("c1", nil)
		s.pass(loadTime/2, func() { require.Len(t, s.orders["d1"], 1) })
		require.Equal(t, "Loading image nginx:1 from the image archive", s.step("c1"))
		s.pass(loadTime, func() {
			require.Len(t, s.orders["d1"], 2)
			order := s.orders["d1"][1]
			require.False(t, order.ImageOnRequest)
			require.Equal(t, &wire.ImageSupply{Source: "the image archive"}, order.Supply)
			require.Equal(t, &wire.ExactImage{ID: runtimeImage.ID}, order.Exact)
		})
		s.requireOn(d1, "c1")
	})
}

func TestImages_CopyStopsWithItsStart(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		s.host("d1", false, false)
		s.container("c1", nil)
		s.pass(time.Second, func() { require.Equal(t, 1, s.loading) })
		s.act("c1", state.Stop)
		s.pass(time.Second, func() { require.Zero(t, s.loading) })
	})
}

func TestImages_FailedCopyIsReportedByTheAgent(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		s.host("d1", false, true)
		s.container("c1", nil)
		s.pass(2*loadTime, func() {
			require.Equal(t, "the pull has failed; the disk is broken", s.orders["d1"][1].Supply.Failure.String())
		})
	})
}

func TestImages_FailedCopyMovesTheStartToAHolder(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		s.host("d1", false, true)
		s.container("c1", nil)
		memory.Pass(time.Second)
		d2 := s.host("d2", true, false)
		memory.Pass(2 * loadTime)
		s.requireOn(d2, "c1")
	})
}

func TestImages_DrainTriesEachHostAndThenWaits(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		d1 := s.host("d1", true, false)
		s.container("c1", nil)
		memory.Pass(time.Second)
		s.host("d2", false, true)
		d3 := s.host("d3", false, true)
		s.drainNow("d1")
		s.pass(5*loadTime, func() {
			require.Equal(t, []string{"d2", "d3"}, s.loads)
			s.broken["d3"] = false
		})
		s.requireOn(d1, "c1")
		require.Contains(t, s.step("c1"), "no other Docker host can get its image. Kiosc will retry automatically. "+
			"The last attempt was on d3")
		s.pass(time.Minute, func() { require.Equal(t, []string{"d2", "d3", "d2", "d3"}, s.loads) })
		s.requireOn(d3, "c1")
	})
}

func TestImages_DrainSpreadsReplicasOnTheirWay(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		s.host("d1", true, false)
		s.container("c1", func(c *spec.Spec) { c.Replicas = 2 })
		memory.Pass(time.Second)
		s.host("d2", false, false)
		s.host("d3", false, false)
		s.drainNow("d1")
		memory.Pass(2 * time.Minute)
		s.View(func(tx *state.Tx) error {
			replicas, err := tx.InstancesOf("c1")
			var nodes []string
			for _, in := range replicas {
				nodes = append(nodes, in.Node)
			}
			require.Equal(t, []string{"d2", "d3"}, slices.Sorted(slices.Values(nodes)))
			return err
		})
	})
}

func TestImages_DrainRescuesThoseOfStoppedApps(t *testing.T) {
	runWithImages(t, func(t *testing.T, s *imageSite) {
		s.host("d1", true, false)
		s.container("c1", nil)
		memory.Pass(time.Second)
		s.act("c1", state.Stop)
		s.host("d2", false, true)
		memory.Pass(time.Second)
		require.Equal(t, &wire.DrainImages{}, s.m1.Hosts()["d1"].Images)
		by := s.drainNow("d1")
		memory.Pass(loadTime / 2)
		require.Equal(t, 50, s.m1.Hosts()["d1"].Images.Percent)
		s.pass(loadTime, func() { s.broken["d2"] = false })
		require.Contains(t, s.m1.Hosts()["d1"].Images.Warning.String(),
			"The image nginx:1 of the app App c1 exists only on this host")
		s.pass(time.Minute, func() { require.Equal(t, []string{"d2", "d2"}, s.loads) })
		status := s.m1.Hosts()["d1"].Images
		require.True(t, status.Checked.Equal(by))
		require.Empty(t, status.Warning)
		s.pass(time.Hour, func() { require.Len(t, s.loads, 2, "later passes find the copy") })
	})
}
