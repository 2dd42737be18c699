package snapshots

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"kiosc/cluster/blob"
	"kiosc/cluster/state"
)

// Path returns the prefix of a repository's keys in the content store.
func Path(r *state.SnapshotRepository) string {
	return (&repository{volume: r.Volume, id: r.ID}).prefix()
}

// Repositories lists repositories without a running cluster: those in the store, or if it is nil, those in the state.
func Repositories(ctx context.Context, tx *state.Tx, store blob.Store) ([]state.SnapshotRepository, error) {
	if store == nil {
		list, err := tx.SnapshotRepositories()
		list = slices.DeleteFunc(list, func(r state.SnapshotRepository) bool {
			own, unreadable := tx.SnapshotsIn(r.ID)
			err = cmp.Or(err, unreadable)
			return len(own) == 0
		})
		return list, err
	}
	found, err := storedRepositories(ctx, store)
	if err != nil {
		return nil, err
	}
	list := slices.SortedFunc(maps.Values(found), func(a, b state.SnapshotRepository) int {
		return cmp.Compare(Path(&a), Path(&b))
	})
	for i := range list {
		r := &list[i]
		repo := &repository{store: store, volume: r.Volume, id: r.ID}
		var d descriptor
		if _, err := repo.getJSON(ctx, repo.key(receiptFiles, descriptorFile), &d); err != nil {
			return nil, err
		}
		r.ProjectTitle, r.OwnerName, r.DeletedAt = d.ProjectTitle, d.OwnerName, d.DeletedAt
	}
	return list, nil
}
