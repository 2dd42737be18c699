package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/keys"
)

// Identify finds out who a manager is: from its data directory, or by making a cluster, or by entering one. The CA is
// returned when a cluster was made, for Initialize.
func Identify(ctx context.Context, cfg Config) (own keys.Own, first *pki.CA, err error) {
	b := &starter{cfg: cfg, Own: keys.Own{Dir: cfg.DataDir, CertLife: cfg.CertLife}}
	first, err = b.identify(ctx)
	return b.Own, first, err
}

func (b *starter) identify(ctx context.Context) (first *pki.CA, err error) {
	if err := b.clearCutOffStart(); err != nil {
		return nil, err
	}
	if _, err := os.Stat(b.path(datadir.RemovedFile)); err == nil {
		return nil, wire.ErrRemoved
	}
	identity, err := pki.LoadIdentity(b.path(datadir.NodeDir))
	clusterKeys, keyErr := pki.LoadKeys(b.path(datadir.KeyFile))
	switch {
	case err == nil && keyErr == nil:
		return nil, b.goOn(identity, clusterKeys)
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return nil, err
	case keyErr != nil && !errors.Is(keyErr, os.ErrNotExist):
		return nil, keyErr
	case b.inhabited() && err != nil:
		return nil, fmt.Errorf("the data directory %s belongs to a manager, but has no %s; %w", b.Dir, datadir.NodeDir,
			pki.ErrIdentity)
	case b.inhabited():
		return nil, fmt.Errorf("the data directory %s belongs to a manager, but has no %s; %w", b.Dir, datadir.KeyFile,
			pki.ErrKeys)
	case len(b.cfg.Join) > 0:
		if err := b.enter(ctx); err != nil {
			return nil, err
		}
		keys, err := pki.LoadKeys(b.path(datadir.KeyFile))
		b.Keys = pki.NewKeyring(keys)
		return nil, err
	case b.cfg.Bootstrap:
		return b.newCluster()
	}
	return nil, ErrNoCluster
}

// goOn is for a manager that has been one before.
func (b *starter) goOn(identity pki.Identity, keys pki.Keys) error {
	b.Credentials, b.Keys = pki.NewCredentials(identity), pki.NewKeyring(keys)
	if _, sealed, err := pki.LoadCA(b.Dir); err == nil { // else the state tells
		if err := b.Check(sealed, false); err != nil {
			return err
		}
	}
	if !identity.Valid(time.Now()) {
		return b.Renew()
	}
	return nil
}

// inhabited tells whether there is something of a cluster in the data directory, other than what a first start or an
// entry that was cut off leaves there.
func (b *starter) inhabited() bool {
	if consensus.HasLog(b.path(datadir.RaftDir)) {
		return true
	}
	_, _, err := pki.LoadCA(b.Dir)
	return len(b.cfg.Join) == 0 && !b.beginning() && !errors.Is(err, os.ErrNotExist)
}

// newCluster makes what a new cluster begins with: its id, its key and its CA.
func (b *starter) newCluster() (*pki.CA, error) {
	if err := os.WriteFile(b.path(datadir.FirstStartFile), nil, 0o600); err != nil {
		return nil, fmt.Errorf("marking the first start: %w", err)
	}
	keys, err := pki.LoadOrCreateKeys(b.path(datadir.KeyFile))
	if err != nil {
		return nil, err
	}
	b.Keys = pki.NewKeyring(keys)
	clusterID := uuid.NewString()
	ca, err := pki.NewCA(clusterID, time.Now())
	if err != nil {
		return nil, err
	}
	identity, err := pki.NewIdentity(ca, pki.RoleManager, uuid.NewString(), clusterID, time.Now(), b.cfg.CertLife)
	if err != nil {
		return nil, err
	}
	b.Credentials = pki.NewCredentials(identity)
	return ca, nil
}

// beginning tells whether the first start of a cluster was begun here and has not come to its end.
func (b *starter) beginning() bool {
	_, err := os.Stat(b.path(datadir.FirstStartFile))
	return err == nil
}

// clearCutOffStart removes what a first start has left that didn't come to its end. Nobody has had an answer from it.
func (b *starter) clearCutOffStart() error {
	if !b.beginning() {
		return nil
	}
	if err := errors.Join(os.RemoveAll(b.path(datadir.RaftDir)), os.RemoveAll(b.path(datadir.NodeDir))); err != nil {
		return fmt.Errorf("cleaning up an interrupted first start: %w", err)
	}
	return nil
}
