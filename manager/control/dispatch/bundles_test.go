package dispatch_test

import (
	"cmp"
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/control/supply"
	"kiosc/manager/managertest/memory"
)

var (
	codePart, packagesPart = oci.BlobOf([]byte("code")), oci.BlobOf([]byte("packages"))
	runtimeImage           = transfer.ImageResult{ID: oci.BlobOf([]byte("id")).Digest,
		Digest: oci.BlobOf([]byte("manifest")).Digest}
)

// bundleSite simulates the content store, the installer and the agents' side of transfers.
type bundleSite struct {
	*fixture
	mu sync.Mutex
	// cached and orders are by node. asks replaces the digest that agents request.
	cached               map[string][]transfer.CachedBundle
	orders               map[string][]wire.Spec
	asks                 string
	storeDown, forgetful bool
	slow                 time.Duration
	installError         error
	// The streams run outside the test's bubble, because yamux shares timers between its sessions.
	outside chan func()
}

func runWithBundles(t *testing.T, test func(t *testing.T, s *bundleSite)) {
	outside := make(chan func())
	t.Cleanup(func() { close(outside) })
	go func() {
		for f := range outside {
			f()
		}
	}()
	run(t, func(t *testing.T, f *fixture) {
		s := &bundleSite{fixture: f, outside: outside, cached: make(map[string][]transfer.CachedBundle),
			orders: make(map[string][]wire.Spec)}
		f.m1.stop()
		f.m1 = s.leader("m2")
		f.m1.lead()
		now := time.Now().UTC()
		f.Do(&state.ImageUploadStarted{Project: "p1", Blobs: []oci.Blob{codePart}, At: now})
		f.Do(&state.BundleStored{Bundle: state.Bundle{Project: "p1", ID: codePart.Digest, Kind: state.CodeBundle,
			Parts: []oci.Blob{codePart}, At: now}})
		test(t, s)
	})
}

func (s *bundleSite) leader(id string) *leader {
	return s.manager(id, func(cfg *dispatch.Config) {
		cfg.Transfers, cfg.Supply = s, supply.Sources{Bundles: s, Dependencies: s}
	})
}

func (s *bundleSite) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *bundleSite) host(name string) *memory.Host {
	h := s.Host(name)
	h.SupportsBundles = true
	h.Ordered = func(o *wire.Order) { s.with(func() { s.orders[name] = append(s.orders[name], o.Spec) }) }
	h.LacksBundles = func(o *wire.Order) (lacks bool) {
		s.with(func() { lacks = s.forgetful && len(o.Spec.Bundles) > 0 && o.Spec.BundleFailure == "" })
		return lacks
	}
	h.Connect(s.m1.Manager)
	return h
}

func (s *bundleSite) ordersOf(node string) (orders []wire.Spec) {
	s.with(func() { orders = slices.Clone(s.orders[node]) })
	return orders
}

func (s *bundleSite) cacheOf(node string) (cached []transfer.CachedBundle) {
	s.with(func() { cached = slices.Clone(s.cached[node]) })
	return cached
}

func (s *bundleSite) Open(_ context.Context, blobs ...oci.Blob) io.ReadCloser {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.storeDown {
		return io.NopCloser(strings.NewReader(strings.Repeat("x", int(blobs[0].Size))))
	}
	r, w := io.Pipe()
	w.CloseWithError(fault.New(fault.Unavailable, "The content store is unavailable."))
	return r
}

func (s *bundleSite) Ensure(_ context.Context, _ string, _ *state.Instance, image transfer.ImageResult,
	_ func(msg.Text, int)) (b state.Bundle, needed bool, err error) {
	s.with(func() { err = s.installError })
	return state.Bundle{ID: image.ID, Parts: []oci.Blob{packagesPart}}, true, err
}

func (s *bundleSite) Run(ctx context.Context, node string, call transfer.Call) (err error) {
	h := make(transfer.Handlers)
	transfer.Handle(h, func(context.Context, *transfer.Task, transfer.PullImage) (transfer.ImageResult, error) {
		return runtimeImage, nil
	})
	transfer.Handle(h, func(_ context.Context, _ *transfer.Task, job transfer.PruneBundles) (any, error) {
		s.with(func() {
			s.cached[node] = slices.DeleteFunc(s.cached[node], func(b transfer.CachedBundle) bool {
				return slices.Contains(job.Remove, b)
			})
		})
		return s.cacheOf(node), nil
	})
	transfer.Handle(h, func(ctx context.Context, task *transfer.Task, job transfer.LoadBundles) (any, error) {
		return nil, s.load(ctx, node, task, job)
	})
	if _, loads := call.Job.(transfer.LoadBundles); loads {
		call.Progress(transfer.Progress{Done: 1, Total: 4})
		select {
		case <-time.After(s.slow):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	s.outside <- func() {
		manager, agent := net.Pipe()
		var serving sync.WaitGroup
		defer serving.Wait()
		serving.Go(func() { h.Serve(context.Background(), agent) })
		err = call.Run(context.Background(), manager, nil)
	}
	s.outside <- func() {} // waits for the first
	return err
}

func (s *bundleSite) load(ctx context.Context, node string, task *transfer.Task, job transfer.LoadBundles) error {
	part := transfer.CachedBundle{Project: job.Project, Digest: job.Bundles[0].Parts[0].Digest}
	if slices.Contains(s.cacheOf(node), part) {
		return nil
	}
	stream, err := task.Open(ctx)
	if err == nil {
		_, _ = io.WriteString(stream, cmp.Or(s.asks, part.Digest))
		_, err = io.ReadFull(stream, make([]byte, codePart.Size))
	}
	if err == nil {
		s.with(func() { s.cached[node] = append(s.cached[node], part) })
	}
	return err
}

func deployed(s *spec.Spec) {
	s.Bundle, s.BundlePath, s.MainFile = codePart.Digest, "/srv/app", "my app.py"
	s.Command, s.Environment = "run "+spec.MainFilePlaceholder, []byte(`{"APP": "./`+spec.MainFilePlaceholder+`"}`)
}

func installs(s *spec.Spec) {
	deployed(s)
	s.LockFile, s.InstallCommand = "requirements.txt", "pip install"
}

func TestBundles_ArriveBeforeTheOrder(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		s.slow = 10 * time.Second
		d1 := s.host("d1")
		s.container("c1", deployed)
		s.container("plain", nil)
		memory.Pass(time.Second)
		s.requireOn(d1, "plain") // nothing waits for the transfer
		require.False(t, d1.Has("c1"))
		text, percent := s.m1.Progress("c1")
		require.Equal(t, "Sending the app's files to the Docker host d1", text.String())
		require.Equal(t, 25, percent)

		s.m1.stop()
		s.m1 = s.leader("m3")
		d1.Connect(s.m1.Manager)
		s.m1.lead()
		memory.Pass(15 * time.Second)
		s.requireOn(d1, "c1")
		order := s.ordersOf("d1")[1]
		require.Len(t, order.Bundles, 1)
		require.Equal(t, "/srv/app", order.Bundles[0].Path)
		require.True(t, order.Bundles[0].Code)
		require.Nil(t, order.Dependencies)
		require.Equal(t, []string{"run", "my app.py"}, order.Command)
		require.Subset(t, order.Env, []string{"APP=./my app.py", "KIOSC_MAIN_FILE=my app.py"})
	})
}

func TestBundles_NeedANewAgent(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		s.Host("old").Connect(s.m1.Manager)
		s.container("c1", deployed)
		memory.Pass(3 * time.Second)
		text, _ := s.m1.Progress("c1")
		require.Contains(t, text.String(), "old needs a newer agent for deployed code and published versions.")
		d1 := s.host("d1")
		memory.Pass(3 * time.Second)
		s.requireOn(d1, "c1")
	})
}

func TestBundles_StoreIsNeededOnlyForMissingParts(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		s.host("d1")
		s.container("c1", deployed)
		memory.Pass(time.Second)
		s.with(func() { s.storeDown = true })
		s.act("c1", state.Restart)
		memory.Pass(time.Second)
		require.Empty(t, s.ordersOf("d1")[1].BundleFailure)

		s.with(func() { clear(s.cached) })
		s.act("c1", state.Restart)
		memory.Pass(time.Second)
		require.Contains(t, s.ordersOf("d1")[2].BundleFailure.String(), "The content store is unavailable.")
	})
}

func TestBundles_AgentReachesOnlyThoseOfItsJob(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		s.asks = packagesPart.Digest
		s.host("d1")
		s.container("c1", deployed)
		memory.Pass(5 * time.Second)
		require.Empty(t, s.cacheOf("d1"))
		require.Contains(t, s.ordersOf("d1")[0].BundleFailure.String(), "not part of the job")
	})
}

func TestBundles_AreSentAgainAFewTimes(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		s.forgetful = true
		s.host("d1")
		s.container("c1", deployed)
		memory.Pass(time.Second)
		orders := s.ordersOf("d1")
		require.Len(t, orders, 3)
		require.Contains(t, orders[2].BundleFailure.String(), "keep disappearing")
	})
}

func TestBundles_DependenciesFixTheImage(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		s.host("d1")
		s.container("c1", installs)
		memory.Pass(time.Second)
		order := s.ordersOf("d1")[0]
		require.Equal(t, &wire.ExactImage{ID: runtimeImage.ID, Digest: runtimeImage.Digest}, order.Exact)
		require.Equal(t, spec.DependenciesPath, order.Dependencies.Path)
		require.Equal(t, []oci.Blob{packagesPart}, order.Dependencies.Parts)

		s.Do(&state.ImageUploadStarted{Project: "p1", Blobs: []oci.Blob{packagesPart}, At: time.Now().UTC()})
		s.Do(&state.BundleStored{Bundle: state.Bundle{Project: "p1", ID: runtimeImage.ID, Kind: state.DependenciesBundle,
			Parts: []oci.Blob{packagesPart}, At: time.Now().UTC()}})
		cached := transfer.CachedBundle{Project: "p1", Digest: order.Dependencies.ID}
		s.with(func() { s.cached["d1"] = append(s.cached["d1"], cached) })
		memory.Pass(11 * time.Minute)
		require.Contains(t, s.cacheOf("d1"), cached, "stored dependencies are not pruned")

		s.with(func() { s.installError = msg.Error("no such package") })
		s.act("c1", state.Restart)
		memory.Pass(time.Second)
		require.Equal(t, "no such package", s.ordersOf("d1")[1].Supply.Failure.String())
	})
}

func TestBundles_DrainKeepsTheAppUntilTheTargetHasThem(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		d1 := s.host("d1")
		s.container("c1", deployed)
		memory.Pass(time.Second)
		d2 := s.host("d2")
		s.with(func() { s.storeDown = true })
		s.Do(&state.NodeAvailabilitySet{Node: "d1", Availability: state.Draining, DrainBy: time.Now().UTC()})
		memory.Pass(10 * time.Second)
		s.requireOn(d1, "c1")
		text, _ := s.m1.Progress("c1")
		require.Contains(t, text.String(), "no other Docker host can get its files")
		s.with(func() { s.storeDown = false })
		memory.Pass(time.Minute)
		s.requireOn(d2, "c1")
	})
}

func TestBundles_DeletedOnesLeaveTheCache(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		kept := transfer.CachedBundle{Project: "p1", Digest: codePart.Digest}
		s.cached["d1"] = []transfer.CachedBundle{kept, {Project: "p1", Digest: packagesPart.Digest},
			{Project: "deleted", Digest: codePart.Digest}}
		s.host("d1")
		memory.Pass(11 * time.Minute)
		require.Equal(t, []transfer.CachedBundle{kept}, s.cacheOf("d1"))
	})
}
