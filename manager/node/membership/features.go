package membership

import (
	"context"
	"time"

	"kiosc/cluster/state"
	"kiosc/manager/node/contentstore"
)

// raiseFeatures makes the highest feature level that all members know that of the cluster. One that isn't in contact
// may have been started with an older kiosc, so that everything new waits for it.
func (n *Controller) raiseFeatures(ctx context.Context) error {
	n.joined.Lock() // no manager becomes a member between the look and the entry in the log
	defer n.joined.Unlock()
	members, err := n.node.Members()
	if err != nil {
		return err
	}
	common := state.KnownLevel
	for _, m := range members {
		h, ok := n.last(m.ID)
		if !ok || time.Since(h.at) > contact {
			return nil
		}
		common = min(common, state.FeatureLevel(h.status.FeatureLevel))
	}
	reached, err := n.features()
	if err != nil || common <= reached {
		return err
	}
	// The secret comes first, so that every backup of a site with a content store has it.
	if common >= state.LevelOf(&state.ContentStoreSet{}) {
		secrets := &state.FeatureLevelReached{Level: state.LevelOf(&state.ManagerSecretSet{})}
		if reached < secrets.Level {
			if _, err := n.node.Propose(ctx, secrets); err != nil {
				return err
			}
		}
		if err := contentstore.CreateSecret(ctx, n.node, n.cfg.Keys); err != nil {
			return err
		}
	}
	if _, err := n.node.Propose(ctx, &state.FeatureLevelReached{Level: common}); err != nil {
		return err
	}
	n.logger.Info("all managers support this version's features; enabled them", "feature_level",
		common)
	return nil
}

// features is the feature level that the cluster has reached, as this manager knows it.
func (n *Controller) features() (level state.FeatureLevel, err error) {
	err = n.store.View(func(tx *state.Tx) error {
		level = tx.FeatureLevel()
		return nil
	})
	return level, err
}
