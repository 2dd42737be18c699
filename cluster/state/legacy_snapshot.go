package state

// updateLatestAtLevel6 selects the newest snapshot if the recovery point is gone, or if force is set.
func (r *SnapshotRepository) updateLatestAtLevel6(tx *Tx, force bool) error {
	list, err := tx.SnapshotsIn(r.ID)
	for _, s := range list {
		if s.ID == r.RecoveryPoint.ID && !force {
			return nil
		}
	}
	if r.RecoveryPoint, r.Changed = (Snapshot{}), true; len(list) > 0 {
		r.RecoveryPoint = list[0]
	}
	return err
}

// holdVolumeDeletionAtLevel6 makes a pending deletion wait for a final snapshot only if the volume has a repository.
func (tx *Tx) holdVolumeDeletionAtLevel6(v *Volume) error {
	at := key(v.Host, v.deletionID(v.Host))
	d, pending, err := get[VolumeDeletion](tx, bucketVolumeDeletions, at)
	if err != nil || !pending || v.Repository == "" || !v.exists() || v.Partial {
		return err
	}
	tx.touch(TopicSnapshots)
	d.Repository, d.Epoch = v.Repository, v.Epoch
	return tx.put(bucketVolumeDeletions, at, d)
}
