package backup

import (
	"os"
	"path/filepath"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
	"kiosc/manager/node/datadir"
)

// View calls visit with the state and the cluster keys in a backup. The state is decrypted into a private temporary
// directory, and unlinked before visit is called.
func View(f *os.File, p Passphrase, visit func(*state.Tx, pki.Keys) error) error {
	b, err := read(f)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "kiosc-backup-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := b.open(p, dir)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, datadir.StateFile)
	if err := store.Create(path, c.records); err != nil {
		return err
	}
	opened, err := state.Open(path)
	if err != nil {
		return err
	}
	defer opened.Close()
	if err := os.Remove(path); err != nil {
		return err
	}
	return opened.View(func(tx *state.Tx) error { return visit(tx, c.keys) })
}
