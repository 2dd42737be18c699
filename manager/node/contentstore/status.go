package contentstore

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/manager/client"
)

const (
	usageTimeout = 5 * time.Second
	// lowShare is the fraction of its disk below which the store is nearly full.
	lowShare = 50
)

// Status checks the store and describes it.
func (s *Service) Status(ctx context.Context) (client.StoreStatus, error) {
	h := s.check(ctx)
	self := client.StoreManager{ID: s.cfg.Node.ID(), Name: s.nameOf(s.cfg.Node.ID()), Sharing: client.StoreNotShared}
	if h.place != nil {
		self.Location = h.place.name
	} else {
		self.Problem = h.err.Error()
	}
	status := client.StoreStatus{
		Location:           self.Location,
		Available:          h.err == nil,
		Problems:           append([]string{}, msg.Strings(s.Gaps())...),
		ImageArchive:       s.ImageArchive(),
		ScheduledSnapshots: s.ScheduledSnapshots(),
		Sections:           []client.StoreSection{},
		Jobs:               []client.StoreJob{},
	}
	if h.err == errUnchecked || h.err == errTooEarly {
		status.Problems = append(status.Problems, h.err.Error())
	}
	if h.total > 0 {
		status.FreeBytes = &h.free
	}
	if h.err == nil {
		self.Sharing = client.StoreShared
		listing, cancel := context.WithTimeout(ctx, usageTimeout)
		defer cancel()
		if sections, err := s.usage(listing, h.place); err == nil {
			status.Sections = sections
		}
	}
	status.Managers = append([]client.StoreManager{self}, h.others...)
	keep, err := s.Retention()
	if err != nil {
		return status, err
	}
	if len(keep.Confirmed) > 0 {
		status.OldestBackup = &keep.Confirmed[0]
	}
	list, err := s.operations(ctx, true)
	for _, one := range append(list, s.legacyOperations(ctx)...) {
		if !slices.ContainsFunc(status.Jobs, func(newer client.StoreJob) bool { return newer.Manager == one.Manager }) {
			status.Jobs = append(status.Jobs, one)
		}
	}
	return status, err
}

func (s *Service) usage(ctx context.Context, store blob.Store) ([]client.StoreSection, error) {
	list := make([]client.StoreSection, len(s.sections))
	for i, section := range s.sections {
		list[i].Name = strings.TrimSuffix(section.Prefix, "/")
		if err := store.List(ctx, section.Prefix, func(object blob.Info) error {
			list[i].Objects, list[i].Bytes = list[i].Objects+1, list[i].Bytes+object.Size
			return nil
		}); err != nil {
			return nil, sectionError(section, err)
		}
	}
	return list, nil
}

func size(sections []client.StoreSection) (bytes int64) {
	for _, section := range sections {
		bytes += section.Bytes
	}
	return bytes
}

// Gaps says what is unprotected as of the last check, including what an administrator has not turned on.
func (s *Service) Gaps() []msg.Text {
	h := s.health.Load()
	gaps := s.problems(h)
	if h.err == nil && !s.ScheduledSnapshots() {
		gaps = append(gaps, "Scheduled snapshots are disabled, so volumes are not protected against the loss of a "+
			"host. Enable them in the site settings.")
	}
	if h.err == nil && !s.ImageArchive() {
		gaps = append(gaps, "The image archive is disabled, so images are not protected against the loss of a "+
			"registry. Enable it in the site settings.")
	}
	return gaps
}

// Condition is the result of the last check.
type Condition struct {
	// Checked is false before the first check. Needed is false if the site does not use the store.
	Checked, Needed bool
	// Location is empty if this manager has not found the store.
	Location string
	Problems []msg.Text
}

// Condition does not block.
func (s *Service) Condition() Condition {
	h := s.health.Load()
	c := Condition{Checked: h.err != errUnchecked && h.err != errTooEarly, Needed: s.needed(), Problems: s.problems(h)}
	if h.place != nil {
		c.Location = h.place.name
	}
	return c
}

func (s *Service) needed() bool {
	record, err := s.record()
	return err == nil && (record.ID != "" || s.ImageArchive() || s.ScheduledSnapshots())
}

func (s *Service) problems(h *health) (list []msg.Text) {
	switch {
	case h.err == errUnchecked || h.err == errTooEarly:
		return nil
	case h.err != nil:
		return []msg.Text{msg.New("Volumes and images are not protected against the loss of a host or registry: "+
			"snapshots and the image archive are unavailable. %s", msg.OfError(h.err))}
	}
	if apart := h.with(client.StoreNotShared); len(apart) > 0 {
		list = append(list, msg.New("Some managers do not share the content store: %s. While one of them is the "+
			"leader, volumes get no snapshots and images are not archived.", strings.Join(apart, ", ")))
	}
	if h.full && h.total == 0 { // the size of a bucket is unknown
		list = append(list, msg.New("The content store at %s is full, so snapshots and the image archive have "+
			"stopped. Free up space, or raise the bucket's quota.", h.place.name))
	} else if h.full || h.free < h.total/lowShare {
		list = append(list, msg.New("The content store is nearly full: %s are left at %s. Snapshots and the image "+
			"archive stop when it is full.", msg.Bytes(h.free), h.place.name))
	}
	if configured := s.cfg.Settings().Location; configured != "" && s.normalize(configured) != h.place.location {
		list = append(list, msg.New("KIOSC_STORE does not match the content store, which is at %s. Correct the "+
			"setting, or run \"kiosc store migrate\" to move the store to %s.", h.place.name, configured))
	}
	return list
}

// Collectors returns the store's metrics.
func (s *Service) Collectors() []prometheus.Collector {
	gauge := func(name, help string, value func(*health) uint64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return float64(value(s.health.Load()))
		})
	}
	flag := map[bool]uint64{true: 1}
	return []prometheus.Collector{
		gauge("kiosc_store_available", "1 if this manager can use the content store.",
			func(h *health) uint64 { return flag[h.err == nil] }),
		gauge("kiosc_store_needed", "1 if the content store has content, or snapshots or the image archive are "+
			"enabled.",
			func(*health) uint64 { return flag[s.needed()] }),
		gauge("kiosc_store_full", "1 if the content store rejects writes for lack of space.",
			func(h *health) uint64 { return flag[h.full || h.total > 0 && h.free == 0] }),
		gauge("kiosc_store_free_bytes", "Space left for content in a directory store; 0 for S3.",
			func(h *health) uint64 { return h.free }),
		gauge("kiosc_store_size_bytes", "Size of the file system of a directory store; 0 for S3.",
			func(h *health) uint64 { return h.total }),
	}
}
