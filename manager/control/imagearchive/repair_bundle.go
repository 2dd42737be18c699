package imagearchive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

// partTimeout limits the copy of one part from a host.
const partTimeout = 30 * time.Minute

var (
	errNotCached = errors.New("no connected Docker host has the files in its cache")
	// Hosts keep dependencies only extracted, which does not yield the same parts again.
	errExtracted = errors.New("dependencies cannot be copied from a Docker host")
)

// repairBundle copies lost parts from the hosts' caches, and then derives a lost index from the parts. It skips
// failedHosts and adds to them, so that a broken host delays only one part.
func (a *Archive) repairBundle(ctx context.Context, store blob.Store, b *state.Bundle, lost []oci.Blob,
	failedHosts map[string]bool) error {
	if b.Kind == state.DependenciesBundle {
		return errExtracted
	}
	hosts, err := a.hosts()
	if err != nil {
		return err
	}
	for _, part := range lost {
		if part != b.Index {
			err = cmp.Or(err, a.repairPart(ctx, store, b.Project, part, hosts, failedHosts))
		}
	}
	if err != nil || !slices.Contains(lost, b.Index) {
		return err
	}
	parts := oci.Pipe(func(w io.Writer) (err error) {
		for i := 0; i < len(b.Parts) && err == nil; i++ {
			err = oci.Copy(ctx, w, store, b.Parts[i])
		}
		return err
	})
	defer parts.Close()
	index, err := bundle.IndexOfParts(parts)
	if err != nil {
		return err
	}
	return a.replace(ctx, store, b.Project, b.Index, bytes.NewReader(index.Encode()))
}

func (a *Archive) repairPart(ctx context.Context, store blob.Store, project string, part oci.Blob, hosts []state.Node,
	failedHosts map[string]bool) error {
	result := errNoHost
	for _, host := range hosts {
		if failedHosts[host.ID] {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, partTimeout)
		err := a.stream(attempt, host.ID, transfer.SaveBundlePart{Project: project, Part: part},
			func(ctx context.Context, s *transfer.Stream) error { return a.replace(ctx, store, project, part, s) })
		cancel()
		if left, unknown := a.damagedAmong(part); unknown != nil || len(left) == 0 {
			return unknown
		}
		if errors.Is(err, errNoStream) {
			result = errNotCached
			continue
		}
		a.cfg.Logger.Warn("cannot copy a part of a bundle from a Docker host", "host", host.Name, "error", err)
		failedHosts[host.ID] = true
	}
	return result
}
