package state

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
)

func (g *generator) relateSnapshots(v any) {
	repository := func() SnapshotRepository { return anyRecord[SnapshotRepository](g, bucketSnapshotRepositories) }
	volume := func() (r VolumeRef) {
		r.Project, r.Name, _ = strings.Cut(g.anyKey(bucketVolumes), "\x00")
		return r
	}
	switch c := v.(type) {
	case *ContentStoreSet:
		was, _ := g.tx.ContentStore()
		c.WasID, c.WasFrozenBy = was.ID, was.FrozenBy
	case *VolumesReported: // creates volumes, and conflicts of them
		if agents, _ := g.tx.Agents(); !g.awkward {
			c.Node = oneOf(g, agents...).ID
			c.Present = append(c.Present, volume(), VolumeRef{g.anyKey(bucketProjects), "data"})
		}
	case *Snapshot:
		c.ID, c.ExpiredAt = fmt.Sprintf("%x", sha256.Sum256([]byte(g.newID()))), time.Time{}
		c.DamagedAt = time.Time{}
	case *SnapshotRepositoryCreated:
		c.Volume = volume()
	case *SnapshotTaken:
		r, s := repository(), &c.Snapshot
		source, _ := g.tx.SnapshotSource(&r)
		s.Volume, s.Repository, s.Node, s.Epoch = r.Volume, r.ID, source.Node, source.Epoch
	case *VolumeWritten:
		r := repository()
		source, _ := g.tx.SnapshotSource(&r)
		c.Volume, c.Node, c.Epoch = r.Volume, source.Node, source.Epoch
	case *SnapshotFailed:
		r := repository()
		c.Volume, c.Repository = r.Volume, r.ID
	case *SnapshotsMaintained:
		s := anyRecord[Snapshot](g, bucketSnapshots)
		c.Volume, c.Repository = s.Volume, s.Repository
		c.Expired, c.Removed = append(c.Expired, oneOf(g, s.ID, "")), append(c.Removed, oneOf(g, s.ID, "", ""))
	case *SnapshotsVerified:
		s := anyRecord[Snapshot](g, bucketSnapshots)
		c.Volume, c.Repository, c.Unreadable = s.Volume, s.Repository, append(c.Unreadable, oneOf(g, s.ID, ""))
	case *SnapshotsErased:
		r := repository()
		c.Volume, c.Repository = r.Volume, oneOf(g, "", r.ID)
	case *SnapshotRepositoryRemoved:
		r := repository()
		c.Volume, c.Repository = r.Volume, r.ID
	case *SnapshotsAdopted:
		c.Repository.Volume = oneOf(g, volume(), VolumeRef{g.anyKey(bucketProjects), "data"})
	case *ReplacementAdopted:
		r := repository()
		c.Volume, c.Repository = r.Volume, r.ID
	case *VolumeDeletionReleased:
		d := anyRecord[VolumeDeletion](g, bucketVolumeDeletions)
		c.Node, c.ID, c.Repository = d.Node, d.ID, d.Repository
	}
}
