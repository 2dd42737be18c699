// Package metrics serves a manager's Prometheus metrics. It owns the registry, the HTTP server and the gauges read at
// scrape time; other packages provide their own collectors.
//
// Invariant: the endpoint is unauthenticated, so metrics contain no user or container names.
package metrics

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"kiosc/cluster/state"
)

const (
	headTimeout  = 5 * time.Second
	writeTimeout = 30 * time.Second
	// stateFor is how long what was read from the state stands, so that many who ask don't cost much.
	stateFor = 5 * time.Second
	// maxScrapes are answered at a time.
	maxScrapes = 4
)

// Source is a part of the manager that has metrics.
type Source interface{ Collectors() []prometheus.Collector }

// Metrics is a registry. It is safe for use by many goroutines.
type Metrics struct {
	registry *prometheus.Registry
	logger   *slog.Logger
}

// New makes a registry of Go's metrics, those of the state, and those of the sources.
func New(store *state.Store, version string, logger *slog.Logger, sources ...Source) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry(), logger: logger}
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name:        "kiosc_build_info",
		Help:        "Always 1, labeled with the Kiosc version.",
		ConstLabels: prometheus.Labels{"version": version},
	})
	info.Set(1)
	m.registry.MustRegister(info, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		&fromState{store: store, logger: logger})
	for _, s := range sources {
		m.registry.MustRegister(s.Collectors()...)
	}
	return m
}

// Serve answers GET /metrics on a listener until ctx ends, and closes it.
func (m *Metrics) Serve(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes,
		ErrorLog: slog.NewLogLogger(m.logger.Handler(), slog.LevelWarn)}))
	server := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: headTimeout,
		ReadTimeout:       headTimeout,
		WriteTimeout:      writeTimeout,
		ErrorLog:          slog.NewLogLogger(m.logger.Handler(), slog.LevelDebug),
	}
	stop := context.AfterFunc(ctx, func() { server.Close() })
	defer stop()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// fromState collects what the state has.
type fromState struct {
	store  *state.Store
	logger *slog.Logger

	mu   sync.Mutex
	at   time.Time
	last []prometheus.Metric
}

var (
	containers = prometheus.NewDesc("kiosc_containers", "Containers by state.", []string{"state"}, nil)
	pending    = prometheus.NewDesc("kiosc_actions_pending", "Number of actions that are in progress or waiting for "+
		"a Docker host.",
		nil, nil)
	pendingLimit = prometheus.NewDesc("kiosc_actions_pending_limit", "Maximum number of pending actions; further "+
		"actions are rejected.", nil, nil)
	lastEvent = prometheus.NewDesc("kiosc_timeline_last_event", "Sequence number of the last timeline event on this "+
		"manager.", nil, nil)
	lastEventAt = prometheus.NewDesc("kiosc_timeline_last_event_timestamp_seconds", "Time of the last timeline event "+
		"on this manager.", nil, nil)
)

// Describe tells what Collect gives.
func (f *fromState) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{containers, pending, pendingLimit, lastEvent, lastEventAt} {
		to <- d
	}
}

// Collect reads the state, unless that was done a moment ago.
func (f *fromState) Collect(to chan<- prometheus.Metric) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at.IsZero() || time.Since(f.at) >= stateFor {
		var list []prometheus.Metric
		err := f.store.View(func(tx *state.Tx) (err error) {
			list, err = read(tx)
			return err
		})
		if err != nil {
			f.logger.Error("reading the state for metrics failed", "error", err)
			return
		}
		f.at, f.last = time.Now(), list
	}
	for _, m := range f.last {
		to <- m
	}
}

// states are shown also where no container is in them.
var states = []state.State{state.Initial, state.Pulling, state.Created, state.Running, state.Paused, state.Restarting,
	state.Exited,
	state.Dead, state.Failed, state.Deleting, state.Deleted}

func read(tx *state.Tx) (list []prometheus.Metric, err error) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		list = append(list, prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...))
	}
	count, err := tx.CountContainers()
	if err != nil {
		return nil, err
	}
	for _, s := range states {
		gauge(containers, float64(count[s]), string(s))
	}
	gauge(pending, float64(tx.PendingCount()))
	gauge(pendingLimit, state.MaxPending)
	last, err := tx.EventPage("", true, 0, 1, nil)
	for _, e := range last {
		gauge(lastEvent, float64(e.Number))
		gauge(lastEventAt, float64(e.Time.Unix()))
	}
	return list, err
}
