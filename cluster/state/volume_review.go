package state

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

const (
	// A host that the backup does not know counts as late if it joins within rejoinPeriod after the restore, and only
	// for the volumes that it reports within firstReportPeriod. The limits keep agents from stopping apps at will.
	rejoinPeriod      = 7 * 24 * time.Hour
	firstReportPeriod = time.Hour
)

// VolumeReview collects the evidence of which copy of a volume is the newest, after the restore of a backup. The record
// alone cannot say, because the volume may have been moved or replaced since. A volume under review gets no snapshots.
// It needs Level7.
type VolumeReview struct {
	// Repository and Epoch are those of the backup. Snapshots of its earlier epochs are no evidence.
	Repository string `cbor:",omitempty"`
	Epoch      uint64 `cbor:",omitempty"`
	// Latest is the host of the newest snapshot, restore or import that only the content store knew, at LatestAt.
	Latest   string    `cbor:",omitempty"`
	LatestAt time.Time `cbor:",omitzero"`
	// Known are the hosts that had a copy according to the backup or the store. Theirs are not newer than Latest.
	Known []string `cbor:",omitempty"`
	// Unreadable means that a part of the evidence in the store cannot be read.
	Unreadable bool `cbor:",omitempty"`
	// Undecided means that the evidence is complete and inconclusive, so a user must choose.
	Undecided bool `cbor:",omitempty"`
}

// Undecided reports whether the volume waits for a user to choose one of its copies.
func (h *Volume) Undecided() bool { return h.Review != nil && h.Review.Undecided }

// disputed reports whether there is evidence that the current copy may be superseded. It is then neither
// mounted nor moved.
func (h *Volume) disputed() bool {
	r := h.Review
	return r != nil && (r.Undecided || len(h.Copies) > 0 || r.Latest != "" && r.Latest != h.Host)
}

// ReviewText says what the volume's review waits for, and what to do. It is empty if there is no review.
func (h *Volume) ReviewText() msg.Text {
	switch r := h.Review; {
	case r == nil:
		return ""
	case !r.Undecided:
		return msg.New("After the restore of a backup, Kiosc is checking which copy of the volume %s is the newest. "+
			"It waits for the content store and for the Docker hosts. If you cannot wait, choose a copy on the "+
			"volume's page.", h.Name)
	case r.Unreadable:
		return msg.New("After the restore of a backup, the volume %s may be outdated, because some of its snapshots "+
			"cannot be read. Restore a snapshot, choose a copy or delete the volume on its page. Until then, its apps "+
			"do not start and it gets no snapshots.", h.Name)
	case r.Latest != "" && !slices.Contains(h.holders(), r.Latest):
		return msg.New("After the restore of a backup, the volume %s may be outdated, because it was last used on "+
			"another Docker host. Restore a snapshot or choose a copy on the volume's page. Until then, its apps do "+
			"not start and it gets no snapshots.", h.Name)
	}
	return msg.New("After the restore of a backup, Kiosc cannot tell which copy of the volume %s is the newest. "+
		"Compare the copies and choose one on the volume's page. Until then, its apps do not start and it gets no "+
		"snapshots.", h.Name)
}

// CheckReviewed returns a *fault.Error if the current copy may be superseded.
func (h *Volume) CheckReviewed() error {
	if h.Review == nil {
		return nil
	}
	return fault.New(fault.Conflict, h.ReviewText())
}

// holders returns the hosts that have a copy, beginning with the current one.
func (h *Volume) holders() []string {
	if h.exists() {
		return append([]string{h.Host}, h.Copies...)
	}
	return slices.Clone(h.Copies)
}

// openReview keeps the evidence of a review that was open during the backup.
func (h *Volume) openReview() {
	if h.Review == nil {
		h.Review = &VolumeReview{Repository: h.Repository, Epoch: h.Epoch, Known: append(h.holders(), h.FormerHosts...)}
	}
}

func (tx *Tx) awaitsAnyHost() bool { return tx.count(bucketVolumesAwaited, nil, 1) > 0 }

// openReviews puts all volumes under review, if no host has reported since a restore. For a backup of an earlier
// level, that happens when Level7 is reached.
func (tx *Tx) openReviews() error {
	agents, err := tx.Agents()
	if err != nil || tx.FeatureLevel() < Level7 || len(agents) == 0 ||
		slices.ContainsFunc(agents, func(n Node) bool { return !tx.AwaitsVolumesOf(n.ID) }) {
		return err
	}
	list, err := tx.VolumeRecords("")
	for _, h := range list {
		h.openReview()
		h.Review.Undecided, h.Review.Unreadable = false, false
		err = errors.Join(err, h.save(tx))
	}
	return err
}

// rejoined reports whether a host has joined shortly after a restore. It may be one that only the backup does not know.
func (tx *Tx) rejoined(node string) (joinedAt time.Time, ok bool, err error) {
	n, known, err := tx.Node(node)
	content, unreadable := tx.ContentStore()
	since := n.JoinedAt.Sub(content.RestoredAt)
	return n.JoinedAt, known && !content.RestoredAt.IsZero() && since > 0 && since < rejoinPeriod,
		errors.Join(err, unreadable)
}

// reviewLateCopy opens a review if a copy appears in its host's first report after a restore.
func (tx *Tx) reviewLateCopy(h *Volume, node string, at time.Time) error {
	if tx.FeatureLevel() < Level7 || h.home() == node {
		return nil
	}
	joinedAt, rejoined, err := tx.rejoined(node)
	if tx.AwaitsVolumesOf(node) || rejoined && at.Sub(joinedAt) < firstReportPeriod {
		h.openReview()
	}
	return err
}

// noteEvidence adds adopted snapshots of the volume's current repository to its review.
func (tx *Tx) noteEvidence(r *SnapshotRepository, adopted ...Snapshot) error {
	h, err := tx.Volume(r.Volume)
	review := h.Review
	if err != nil || review == nil || h.Repository != r.ID {
		return err
	}
	for _, s := range adopted {
		if s.Node == "" || r.ID == review.Repository && s.Epoch < review.Epoch {
			continue
		}
		if !slices.Contains(review.Known, s.Node) {
			review.Known = append(review.Known, s.Node)
		}
		// A final snapshot can be taken long after another volume has replaced the deleted one.
		if s.Reason != SnapshotFinal && s.Time.After(review.LatestAt) {
			review.Latest, review.LatestAt = s.Node, s.Time
		}
		h.Epoch = max(h.Epoch, s.Epoch)
	}
	return h.save(tx)
}

// noteReplacement adds an adopted restore or import to the volume's review.
func (tx *Tx) noteReplacement(r *SnapshotRepository) error {
	h, err := tx.Volume(r.Volume)
	return errors.Join(err, tx.noteEvidence(r, Snapshot{Node: r.Replaced.Node, Time: r.Replaced.At, Epoch: h.Epoch}))
}

// verdict is the outcome of weighing a review.
type verdict int

const (
	incomplete   verdict = iota // more evidence is to come
	inconclusive                // a user must decide
	conclusive
)

// weigh returns the host with the newest copy, if the verdict is conclusive and the volume is not lost.
func (tx *Tx) weigh(h *Volume) (_ verdict, newest string, _ error) {
	r, holders := h.Review, h.holders()
	// A repository would show any restore or import, so such a volume need not wait for unrelated hosts.
	witnessed := h.Repository != ""
	known := func(node string) bool { return witnessed && slices.Contains(r.Known, node) }
	switch {
	case tx.SnapshotAdoptionPending() || tx.AwaitsVolumesOf(r.Latest):
		return incomplete, "", nil
	case r.Unreadable:
		return inconclusive, "", nil
	case slices.Contains(holders, r.Latest):
		newest = r.Latest
	case r.Latest == "" && h.exists() && known(h.Host) && !tx.AwaitsVolumesOf(h.Host):
		newest = h.Host
	case tx.awaitsAnyHost():
		return incomplete, "", nil
	case !h.exists() && (witnessed || len(holders) == 0):
		return conclusive, "", nil
	case !h.exists() || r.Latest != "" && known(h.Host):
		return inconclusive, "", nil
	default:
		// The volume has moved here since its last snapshot, or the host of that snapshot has rejoined with a new ID.
		_, rejoined, err := tx.rejoined(h.Host)
		if err != nil || r.Latest != "" && tx.raw(bucketNodes, []byte(r.Latest)) == nil && !rejoined {
			return inconclusive, "", err
		}
		if rejoined {
			if ambiguous, err := tx.hasSupersededRemovedHost(h); err != nil || ambiguous {
				return inconclusive, "", err
			}
		}
		newest = h.Host
	}
	for _, node := range holders {
		if node == newest || known(node) {
			continue
		}
		if same, err := tx.shareEngine(node, newest); err != nil || !same {
			return inconclusive, "", err
		}
	}
	return conclusive, newest, nil
}

// hasSupersededRemovedHost reports whether a removed host has had the volume before its last use elsewhere. A host with
// a new ID may be that machine, with a superseded copy.
func (tx *Tx) hasSupersededRemovedHost(h *Volume) (bool, error) {
	r, err := tx.CurrentRepository(h.VolumeRef)
	snapshots, unreadable := tx.SnapshotsOf(h.VolumeRef)
	last := r.RecoveryPoint.Node
	if r.Replaced.At.After(r.RecoveryPoint.Time) {
		last = r.Replaced.Node
	}
	last = cmp.Or(h.Review.Latest, last)
	former := slices.Clone(h.Review.Known)
	for _, s := range snapshots {
		former = append(former, s.Node)
	}
	slices.Sort(former)
	removed := slices.DeleteFunc(slices.Compact(former), func(node string) bool {
		return node == "" || node == last || tx.raw(bucketNodes, []byte(node)) != nil
	})
	// Without snapshots, the host of the last use is among the removed ones.
	return len(removed) > 1 || len(removed) == 1 && last != "", errors.Join(err, unreadable)
}

// shareEngine reports whether two hosts have the same Docker Engine, and thus report one volume twice.
func (tx *Tx) shareEngine(a, b string) (bool, error) {
	one, _, err := tx.Node(a)
	other, _, unreadable := tx.Node(b)
	return one.EngineID != "" && one.EngineID == other.EngineID, errors.Join(err, unreadable)
}

// reviewAll is review for all volumes.
func (vs *Volumes) reviewAll(at time.Time) error {
	if vs.tx.FeatureLevel() < Level7 {
		return nil
	}
	list, err := vs.tx.volumesWhere(func(raw []byte) bool { return bytes.Contains(raw, []byte("Review")) })
	for _, h := range list {
		err = errors.Join(err, vs.review(h.VolumeRef, at))
	}
	return err
}

// review acts on the evidence about a volume, if it is under review.
func (vs *Volumes) review(r VolumeRef, at time.Time) error {
	h, err := vs.tx.Volume(r)
	if err != nil || h.Review == nil {
		return err
	}
	outcome, newest, err := vs.tx.weigh(&h)
	if err != nil || outcome == incomplete || outcome == inconclusive && h.Undecided() {
		return err
	}
	vs.tx.touchVolume(r)
	vs.tx.touch(TopicSnapshots)
	vs.tx.touch(TopicPending)
	if outcome == conclusive {
		return vs.closeReview(&h, newest, at)
	}
	h.Review.Undecided = true
	v, err := vs.Describe(r)
	text := msg.New("After the restore of a backup, Kiosc cannot tell which copy of the volume %s is the newest.",
		v.label())
	return errors.Join(err, h.save(vs.tx), vs.notify(NoticeVolumeUndecided, &v, text, at),
		vs.tx.releaseInstances(r, "", at))
}

// closeReview makes the newest copy, if there is one, the current one.
func (vs *Volumes) closeReview(h *Volume, newest string, at time.Time) (err error) {
	r := h.Review
	h.Review = nil
	if newest == "" {
		h.FormerHosts = slices.DeleteFunc(slices.Clone(r.Known), func(node string) bool {
			return vs.tx.raw(bucketNodes, []byte(node)) != nil
		})
	}
	superseded := newest != "" && (newest != h.Host || !h.exists())
	announced := slices.Clone(h.Stale)
	if superseded {
		h.makeCurrent(vs.tx, newest)
	}
	if newest != "" && newest == r.Latest {
		for _, node := range r.Known { // a report drops those that have no copy
			if vs.tx.AwaitsVolumesOf(node) && !slices.Contains(h.Copies, node) {
				h.Copies = append(h.Copies, node)
			}
		}
		h.Stale = slices.Clone(h.Copies)
	}
	if err := h.save(vs.tx); err != nil || !superseded && len(h.Copies) == 0 {
		return err
	}
	v, err := vs.Describe(h.VolumeRef)
	for _, node := range h.Copies {
		if !slices.Contains(announced, node) && !vs.tx.AwaitsVolumesOf(node) {
			err = errors.Join(err, vs.announce(NoticeVolumeCopy, &v, node, at))
		}
	}
	if !superseded {
		return err
	}
	host, _, unreadable := vs.tx.Node(newest)
	text := msg.New("After the restore of a backup, the volume %s uses its newest copy, on the Docker host %s.",
		v.label(), host.Name)
	return errors.Join(err, unreadable, vs.notify(NoticeVolumeFound, &v, text, at),
		vs.tx.releaseInstances(h.VolumeRef, newest, at))
}
