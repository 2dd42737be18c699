package consensus

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/fault"
)

func newProposed() *prometheus.HistogramVec {
	proposed := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "kiosc_raft_proposal_seconds",
		Help: "Time from proposing a change on this manager until it is applied locally or fails. The result " +
			"\"refused\" means that validation rejected the change.",
		Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 15}}, []string{"result"})
	for _, result := range []string{"applied", "refused", "failed"} {
		proposed.WithLabelValues(result)
	}
	return proposed
}

func newCommitted() prometheus.Histogram {
	return prometheus.NewHistogram(prometheus.HistogramOpts{Name: "kiosc_raft_commit_seconds",
		Help:    "Time on the leader from appending a change to the log until it is committed and applied.",
		Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 15}})
}

func newLeaderChanges() prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Name: "kiosc_raft_leader_changes_total",
		Help: "Number of leader changes seen by this manager."})
}

// note counts a proposal that has ended.
func (n *Node) note(began time.Time, err error) {
	result := "applied"
	switch {
	case err == nil:
	case fault.CodeOf(err) == fault.Unavailable, fault.CodeOf(err) == fault.Internal:
		result = "failed"
	default:
		result = "refused"
	}
	n.proposed.WithLabelValues(result).Observe(time.Since(began).Seconds())
}

// Collectors are the node's metrics, for a registry of Prometheus.
func (n *Node) Collectors() []prometheus.Collector {
	gauge := func(name, help string, of func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, of)
	}
	flag := func(is bool) float64 {
		if is {
			return 1
		}
		return 0
	}
	return []prometheus.Collector{n.proposed, n.committed, n.leaders.changes, kept{n},
		gauge("kiosc_raft_leading", "1 if this manager is the leader.", func() float64 { return flag(n.Leading()) }),
		gauge("kiosc_raft_leader_known", "1 if this manager knows the leader. Writes require a "+
			"leader.", func() float64 { return flag(n.Leader() != "") }),
		gauge("kiosc_raft_term", "Current Raft term of this manager.", func() float64 { return float64(n.Term()) }),
		gauge("kiosc_raft_applied_index", "Index of the last Raft log entry that this manager has "+
			"applied.", func() float64 { return float64(n.Status().Applied) }),
		gauge("kiosc_raft_last_index", "Index of the last entry in this manager's Raft log.", func() float64 {
			return float64(n.Status().Last)
		}),
		gauge("kiosc_raft_proposals", "Number of proposals on this manager that are waiting to be "+
			"applied.", func() float64 {
			return float64(len(n.proposals))
		}),
		gauge("kiosc_raft_proposals_limit", "Maximum number of pending proposals on this manager. Further proposals "+
			"are rejected.",
			func() float64 { return maxProposals }),
	}
}

var (
	snapshotAt = prometheus.NewDesc("kiosc_raft_snapshot_timestamp_seconds", "Time when the latest state snapshot "+
		"was taken or received; 0 if there is none.", nil, nil)
	snapshotIndex = prometheus.NewDesc("kiosc_raft_snapshot_index", "Index of the last Raft log entry in the latest "+
		"snapshot.", nil, nil)
	snapshotSize = prometheus.NewDesc("kiosc_raft_snapshot_size_bytes", "Size of the latest snapshot.", nil, nil)
	logSize      = prometheus.NewDesc("kiosc_raft_log_size_bytes", "Size of the Raft log on disk.", nil, nil)
)

// kept are metrics of what the node has on disk.
type kept struct{ *Node }

// Describe tells what Collect gives.
func (kept) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{snapshotAt, snapshotIndex, snapshotSize, logSize} {
		to <- d
	}
}

// Collect looks at the disk.
func (k kept) Collect(to chan<- prometheus.Metric) {
	newest, at, err := k.snapshots.newest()
	size, sizeErr := sizeOf(k.log.path)
	if err := errors.Join(err, sizeErr); err != nil {
		k.logger.Warn("cannot read the Raft directory for metrics", "error", err)
		return
	}
	for d, v := range map[*prometheus.Desc]float64{
		snapshotAt:    float64(max(0, at.Unix())),
		snapshotIndex: float64(newest.Index),
		snapshotSize:  float64(newest.Size),
		logSize:       float64(size),
	} {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v)
	}
}

// sizeOf is that of a file, or of all files in a directory.
func sizeOf(path string) (size int64, err error) {
	err = filepath.WalkDir(path, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the log goes on meanwhile
		}
		if err == nil {
			size += info.Size()
		}
		return err
	})
	return size, err
}
