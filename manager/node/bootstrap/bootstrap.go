// Package bootstrap obtains a manager's certificate and cluster key at startup, by loading them, joining a cluster or
// creating one. It also writes a new cluster's initial state. Package membership handles the other side of a join.
//
// Invariants:
//   - The next start completes or repeats an interrupted bootstrap or join.
//   - A data directory that has belonged to a manager is never used for a new cluster.
package bootstrap

import (
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"kiosc/manager/node/keys"
)

// ErrNoCluster says that a start needs more settings.
var ErrNoCluster = errors.New("this data directory contains no cluster yet; start the first manager with --bootstrap " +
	"(KIOSC_BOOTSTRAP), or join a cluster with --join and --token (KIOSC_JOIN, KIOSC_JOIN_TOKEN)")

// Config says which manager begins, and where it belongs.
type Config struct {
	DataDir string
	// Bootstrap makes a new cluster if the data directory has none. Join are cluster ports of managers of a cluster to
	// enter instead, with Token.
	Bootstrap bool
	Join      []string
	Token     string
	// Name and Version describe this manager, Address is where other nodes reach it.
	Name, Version, Address string
	// CertLife is how long the certificates of nodes are valid; 0 for the default.
	CertLife time.Duration
	Logger   *slog.Logger
}

// starter is a manager that finds its cluster.
type starter struct {
	cfg Config
	keys.Own
}

func (b *starter) path(name string) string { return filepath.Join(b.Dir, name) }
