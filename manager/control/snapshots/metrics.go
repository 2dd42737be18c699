package snapshots

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/state"
)

var (
	ageMetric = prometheus.NewDesc("kiosc_snapshot_age_seconds",
		"Age of the oldest recovery point among the volumes that may have changed since; 0 if there is none.",
		nil, nil)
	missingMetric = prometheus.NewDesc("kiosc_volumes_without_snapshot", "Volumes that have no recovery point.",
		nil, nil)
	intervalMetric = prometheus.NewDesc("kiosc_snapshot_interval_seconds",
		"Time between scheduled snapshots; 0 if they are disabled.", nil, nil)
)

// Collectors returns the metrics about the age of snapshots. They name no volume, because names can identify users.
func (c *Controller) Collectors() []prometheus.Collector { return []prometheus.Collector{collector{c}} }

type collector struct{ *Controller }

func (collector) Describe(to chan<- *prometheus.Desc) {
	to <- ageMetric
	to <- missingMetric
	to <- intervalMetric
}

func (c collector) Collect(to chan<- prometheus.Metric) {
	var age time.Duration
	missing := 0
	err := c.store.View(func(tx *state.Tx) error {
		volumes, err := tx.ExistingVolumes()
		if err != nil || len(volumes) == 0 {
			return err
		}
		inUse, err := volumesInUse(tx)
		if err != nil {
			return err
		}
		for _, v := range volumes {
			r, _, err := tx.SnapshotRepository(v.VolumeRef, v.Repository)
			switch {
			case err != nil:
				return err
			case r.RecoveryPoint.ID == "":
				missing++
			case inUse[v.VolumeRef] || !unchanged(&r, state.SnapshotSource{Epoch: v.Epoch}):
				// A restored snapshot may be old, but has the volume's files as of the restore.
				age = max(age, min(time.Since(r.RecoveryPoint.Time), time.Since(r.Replaced.At)))
			}
		}
		return nil
	})
	if err != nil {
		c.cfg.Logger.Error("the age of snapshots could not be read", "error", err)
		return
	}
	to <- prometheus.MustNewConstMetric(ageMetric, prometheus.GaugeValue, age.Seconds())
	to <- prometheus.MustNewConstMetric(missingMetric, prometheus.GaugeValue, float64(missing))
	to <- prometheus.MustNewConstMetric(intervalMetric, prometheus.GaugeValue, c.Interval().Seconds())
}
