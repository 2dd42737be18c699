package keys

import (
	"fmt"
	"path/filepath"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/node/datadir"
)

// Check refuses to go on with another cluster's key: what is sealed with it nobody else can open, and what was sealed
// before it doesn't open. sealed is the private key of the cluster's CA. A key that this manager doesn't have at all
// may have come into use while it was away; others are there to give it then, unless it is alone.
func (o *Own) Check(sealed []byte, alone bool) error {
	if _, has := o.Keys.Keys().Find(pki.SealedWith(sealed)); !has && !alone {
		return nil
	}
	if _, err := o.Keys.Open(sealed, state.CAContext); err != nil {
		return fmt.Errorf("%s is not this cluster's key and cannot decrypt its secrets; %w",
			filepath.Join(o.Dir, datadir.KeyFile), pki.ErrKeys)
	}
	return nil
}

// CheckState checks the keys against the state, as far as this manager has it.
func (o *Own) CheckState(store *state.Store) error {
	return store.View(func(tx *state.Tx) error {
		cluster, known, err := tx.Cluster()
		if err != nil || !known {
			return err
		}
		managers, err := tx.Managers()
		if err != nil {
			return err
		}
		return o.Check(cluster.SealedCAKey, len(managers) <= 1)
	})
}
