package keys

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/node/datadir"
)

// lookEvery is how often a manager looks at what it has without being woken: certificates grow old, and others may have
// been away.
const lookEvery = time.Second

// Own is what a manager has, in memory and on disk.
type Own struct {
	Dir         string // the data directory
	Credentials *pki.Credentials
	Keys        *pki.Keyring
	// CertLife is how long node certificates are valid.
	CertLife time.Duration
}

// Agents are the sessions with Docker hosts.
type Agents interface {
	TellCAs(cas [][]byte)
	Trusting() map[string]wire.Trusting
	WithoutCAs() []string
	NodeKeys() map[string][]byte
}

// Config is what a Rotator works with.
type Config struct {
	Own
	Node *consensus.Node
	// Call asks another manager.
	Call   func(ctx context.Context, manager, method string, in, out any) error
	Agents Agents
	// Dropped is called after this manager has ceased to trust a CA.
	Dropped func()
	Logger  *slog.Logger
}

// Rotator is safe for use by many goroutines.
type Rotator struct {
	cfg    Config
	node   *consensus.Node
	store  *state.Store
	self   string
	logger *slog.Logger

	mu sync.Mutex // held while what this manager has is changed
	ca [2][]byte  // certificate and sealed key, as ca.pem has them; nil for not read yet

	trouble  atomic.Pointer[string]   // why this manager doesn't have what it should; empty for no reason
	unopened atomic.Pointer[[]string] // places of sealed values that the leader can't seal anew
}

// New makes a Rotator.
func New(cfg Config) *Rotator {
	return &Rotator{
		cfg:    cfg,
		node:   cfg.Node,
		store:  cfg.Node.Store(),
		self:   cfg.Credentials.Peer().NodeID,
		logger: cfg.Logger,
	}
}

// Run keeps this manager's keys and certificate as they should be, until ctx ends.
func (k *Rotator) Run(ctx context.Context) error {
	changed, stop := k.store.Watch(state.TopicRotation)
	defer stop()
	nodes, stop := k.store.Watch(state.TopicNodes)
	defer stop()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	said := ""
	for {
		trouble := ""
		if err := k.reconcile(ctx); err != nil && ctx.Err() == nil {
			trouble = err.Error()
		}
		if trouble != "" && trouble != said {
			k.logger.Error("cannot update this manager's keys or certificate; retrying", "error",
				trouble)
		}
		said = trouble
		k.trouble.Store(&trouble)
		select {
		case <-changed:
		case <-nodes:
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (k *Rotator) reconcile(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.node.CaughtUp() { // what its state says may have been true long ago
		return k.keepCertificate()
	}
	w, err := k.wanted()
	if err != nil || len(w.cas) == 0 {
		return err
	}
	k.cfg.Agents.TellCAs(w.cas)
	if err := errors.Join(k.noteKeys(ctx), k.follow(ctx, w)); err != nil {
		return err
	}
	return k.report(ctx, w)
}

// keepCertificate renews this manager's certificate when half of its life is over, when this machine's clock was ahead
// as it was made, or when it is of another CA than that in the data directory.
func (k *Rotator) keepCertificate() error {
	own, now := k.cfg.Credentials.Identity(), time.Now()
	if own.Valid(now) && now.Before(own.RenewAt()) && (k.ca[0] == nil || string(own.CAs[0].Raw) == string(k.ca[0])) {
		return nil
	}
	if err := k.cfg.Renew(); err != nil {
		return fmt.Errorf("renewing this manager's certificate: %w", err)
	}
	k.logger.Info("renewed this manager's certificate")
	return nil
}

// Renew issues a new certificate for this manager, with what lies in the data directory: it works without the others,
// and when the old one has expired.
func (o *Own) Renew() error {
	certificate, sealed, err := pki.LoadCA(o.Dir)
	if err != nil {
		return fmt.Errorf("reading the certificate authority: %w", err)
	}
	ca, err := openCA(o.Keys, certificate, sealed)
	if err != nil {
		return err
	}
	old := o.Credentials.Identity()
	csr, err := old.Request()
	if err != nil {
		return err
	}
	renewed, err := ca.Issue(csr, old.Role, old.NodeID, old.ClusterID, time.Now(), o.CertLife)
	if err != nil {
		return err
	}
	identity, err := old.Renewed(renewed)
	if err != nil {
		return err
	}
	return o.use(identity)
}

// use makes a changed identity that of this manager, on disk first.
func (o *Own) use(id pki.Identity) error {
	if err := id.Save(filepath.Join(o.Dir, datadir.NodeDir)); err != nil {
		return err
	}
	return o.Credentials.Replace(id)
}

func openCA(keys *pki.Keyring, certificate, sealed []byte) (*pki.CA, error) {
	key, err := keys.Open(sealed, state.CAContext)
	if err != nil {
		return nil, fmt.Errorf("decrypting the certificate authority's key (check that cluster.key belongs to this "+
			"cluster): %w", err)
	}
	return pki.ParseCA(certificate, key)
}

var errNoCA = errors.New("this manager has no certificate authority yet")

// CA is the authority that issues certificates now.
func (k *Rotator) CA() (*pki.CA, error) {
	var cluster state.Cluster
	var known bool
	err := k.store.View(func(tx *state.Tx) (err error) {
		cluster, known, err = tx.Cluster()
		return err
	})
	if err != nil {
		return nil, err
	}
	if !known {
		return nil, errNoCA
	}
	return openCA(k.cfg.Keys, cluster.CACertificate, cluster.SealedCAKey)
}
