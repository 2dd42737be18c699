package install

import (
	"context"
	"errors"
	"io"
	"time"

	"kiosc/cluster/environment"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/bundlestore"
)

// store writes the blobs of the bundle, and returns the builder's notes.
func (i *Installer) store(ctx context.Context, r *request, s *transfer.Stream, limit int64,
	settings *Settings) (b state.Bundle, notes []environment.Note, err error) {
	b = state.Bundle{Project: r.in.Project, ID: r.id, Kind: state.DependenciesBundle, User: r.in.Status.ActionUser}
	n := &normalizer{logins: settings.logins()}
	var list environment.Frozen
	listed := true
	if r.builds {
		b, list, err = i.storeEnvironment(ctx, b, n, s, limit)
	} else {
		b, err = i.storeStream(ctx, b, n, s, limit)
		list, listed = n.packages.List()
	}
	if b.Files = n.files; err != nil || r.level < state.Level7 {
		return b, nil, err
	}
	b.Environment = r.result
	if b.Environment.Architecture = r.host.architecture; listed {
		list.Architecture, list.Inferred = r.host.architecture, r.inferred
		list.Mask(settings.mask())
		err = i.cfg.Bundles.PutPackages(ctx, &b, &list)
	}
	if err == nil && r.builds {
		_, err = io.WriteString(s, b.ContentID())
	}
	return b, list.Notes, err
}

func (i *Installer) storeStream(ctx context.Context, b state.Bundle, n *normalizer, s *transfer.Stream,
	limit int64) (state.Bundle, error) {
	clean := bundlestore.Pipe(func(w io.Writer) error { return n.buffered(w, s) })
	defer clean.Close()
	b, err := i.cfg.Bundles.PutStream(ctx, b, clean, limit)
	if err != nil {
		_ = s.SetReadDeadline(time.Unix(1, 0))
	}
	return b, err
}

// storeEnvironment relies on the agent for the order and the times of the files, without which it only stores more.
func (i *Installer) storeEnvironment(ctx context.Context, b state.Bundle, n *normalizer, s *transfer.Stream,
	limit int64) (_ state.Bundle, list environment.Frozen, err error) {
	b, err = i.cfg.Bundles.PutSplit(ctx, b, limit, func(parts *bundlestore.Splitter) error {
		n.boundary = parts.Entry
		return n.run(parts, s)
	})
	if err != nil {
		return b, list, err
	}
	if list, err = n.packages.Built(); err == nil && list.Version == "" {
		err = errors.New("the package list has no version of the interpreter")
	}
	return b, list, err
}
