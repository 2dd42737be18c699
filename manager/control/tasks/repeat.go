package tasks

import (
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// noteEvery is how often a run is noted in the state although it ended like the one before. Between, the leader alone
// knows when it was, and tells the others, so that a cluster in which nothing happens writes nothing.
const noteEvery = time.Hour

// noted returns the run of a task that the state has; the zero TaskRun for none.
func (r *Runner) noted(name string) (run state.TaskRun, err error) {
	err = r.cfg.Node.Store().View(func(tx *state.Tx) error {
		run, _, err = tx.TaskRun(name)
		return err
	})
	return run, err
}

// repeats tells whether a run of this leader's needn't be noted, and remembers it then.
func (r *Runner) repeats(run state.TaskRun) bool {
	before, err := r.noted(run.Name)
	age := run.At.Sub(before.At)
	same := before.Summary == run.Summary && before.Error == run.Error && before.Manager == run.Manager &&
		before.User == run.User
	if err != nil || !same || run.User != "" || age < 0 || age >= noteEvery {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.repeated[run.Name] = wire.TaskRun{At: run.At, Duration: run.Duration}
	return true
}

// Repeated is what a leader tells the other managers of its runs; nil where this one doesn't lead.
func (r *Runner) Repeated() map[string]wire.TaskRun {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.term == nil {
		return nil
	}
	return maps.Clone(r.repeated)
}

// Told takes what another manager tells of itself.
func (r *Runner) Told(from string, msg any) {
	if status, ok := msg.(*wire.PeerStatus); ok && status.Leader == from {
		r.mu.Lock()
		defer r.mu.Unlock()
		maps.Copy(r.repeated, status.TaskRuns)
	}
}

var (
	lastAt = prometheus.NewDesc("kiosc_task_last_run_timestamp_seconds", "Start time of a periodic task's last run.",
		[]string{"task"}, nil)
	lastTook = prometheus.NewDesc("kiosc_task_last_duration_seconds", "Duration of a periodic task's last run.",
		[]string{"task"}, nil)
	lastFailed = prometheus.NewDesc("kiosc_task_last_failed", "1 if a periodic task's last run failed.",
		[]string{"task"}, nil)
)

// Collectors are the tasks' metrics, for a registry of Prometheus.
func (r *Runner) Collectors() []prometheus.Collector { return []prometheus.Collector{lastRuns{r}} }

// lastRuns collects the last run of each task that has ever run.
type lastRuns struct{ *Runner }

// Describe tells what Collect gives.
func (r lastRuns) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lastAt, lastTook, lastFailed} {
		to <- d
	}
}

// Collect reads the state.
func (r lastRuns) Collect(to chan<- prometheus.Metric) {
	for _, w := range r.tasks {
		run, err := r.last(w.Name)
		if err != nil {
			r.cfg.Logger.Error("cannot read a task's last run for metrics", "error", err)
			return
		}
		if run.At.IsZero() {
			continue
		}
		failed := 0.0
		if run.Error != "" {
			failed = 1
		}
		gauge := func(d *prometheus.Desc, v float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, w.Name)
		}
		gauge(lastAt, float64(run.At.UnixMilli())/1000)
		gauge(lastTook, run.Duration.Seconds())
		gauge(lastFailed, failed)
	}
}
