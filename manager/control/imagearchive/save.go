package imagearchive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/bundlestore"
)

const (
	findTimeout = 15 * time.Second
	saveTimeout = 2 * time.Hour
	// maxSources is how many hosts are tried for one image.
	maxSources = 3
)

// errNoHost is no failure of the archive: hosts that are down or outdated are reported as such.
var errNoHost = errors.New("no Docker host is available")

// save archives an image from a host that has it, preferably one that has run it for the project.
func (a *Archive) save(ctx context.Context, store blob.Store, w *wanted) error {
	hosts, err := a.hosts()
	if err != nil {
		return err
	}
	slices.SortStableFunc(hosts, func(m, n state.Node) int {
		return slices.Index(w.nodes, n.ID) - slices.Index(w.nodes, m.ID)
	})
	image := transfer.Image{Project: w.project, Name: w.Name, Exact: &wire.ExactImage{ID: w.ID, Digest: w.Digest}}
	asked, outdated := false, false
	var failures []error
	for _, host := range hosts {
		found, err := a.findOn(ctx, host.ID, image)
		asked, outdated = asked || err == nil, outdated || errors.Is(err, transfer.ErrUnsupported)
		// A host could report the ID of another project's image, in order to get it from the archive.
		if err != nil || found.ID == "" || found.ByName || found.Foreign && !slices.Contains(w.nodes, host.ID) {
			continue
		}
		if err = a.saveFrom(ctx, store, host.ID, transfer.SaveImage{Image: image}, w); err == nil {
			return nil
		}
		failures = append(failures, msg.Error(msg.New("copying it from the Docker host %s failed: %s", host.Name, err)))
		if len(failures) == maxSources {
			break
		}
	}
	switch {
	case len(failures) > 0:
		return failures[0]
	case !asked || outdated:
		return errNoHost
	}
	return msg.Error("no connected Docker host has it; start the app to pull it again")
}

// hosts returns the Docker hosts that are not down.
func (a *Archive) hosts() (hosts []state.Node, err error) {
	err = a.state.View(func(tx *state.Tx) (err error) {
		hosts, err = tx.Agents()
		return err
	})
	return slices.DeleteFunc(hosts, func(n state.Node) bool { return n.Health == state.Down }), err
}

func (a *Archive) findOn(ctx context.Context, node string, image transfer.Image) (transfer.ImageResult, error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	var found transfer.ImageResult
	err := a.cfg.Hosts.Run(ctx, node, transfer.Call{Job: transfer.FindImage{Image: image}, Result: &found})
	return found, err
}

// saveFrom reads the image twice, so that it needs no space for a temporary copy. The first pass verifies the image and
// proves that the host has all of it. The second one stores the blobs that are missing.
func (a *Archive) saveFrom(ctx context.Context, store blob.Store, node string, job transfer.SaveImage,
	w *wanted) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	read := func(f func(context.Context, io.Reader) error) error {
		return a.stream(ctx, node, job, func(ctx context.Context, s *transfer.Stream) error {
			err := f(ctx, w.counted(s))
			if err == nil {
				_, err = io.Copy(io.Discard, s)
			}
			return err
		})
	}
	var images []*oci.Image
	if err := read(func(_ context.Context, r io.Reader) (err error) {
		images, err = oci.Scan(r)
		return err
	}); err != nil {
		return err
	}
	at := slices.IndexFunc(images, func(i *oci.Image) bool {
		// A digest can cover several platforms, but only the recorded one repairs the record.
		return w.archived != nil && i.Config == w.archived.Config || !w.repair && (i.Is(w.ID) || i.Is(w.Digest))
	})
	if at < 0 {
		return msg.Error(msg.New("the copy cannot be verified as the image %s", w.Hash()))
	}
	image := images[at]
	stored, manifest := oci.NewStored(image.Config, image.Layers)
	_, err := a.cfg.Node.Propose(ctx,
		&state.ImageUploadStarted{Project: w.project, Name: w.Name, Blobs: stored.Blobs(), At: time.Now().UTC()})
	if err != nil {
		return err
	}
	missing, err := a.lacking(ctx, store, image.Blobs())
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		err = read(func(ctx context.Context, r io.Reader) error {
			return image.Extract(r, missing, func(b oci.Blob, r io.Reader) error { return oci.Put(ctx, store, b, r) })
		})
	}
	if err == nil {
		err = oci.Put(ctx, store, stored.Manifest, bytes.NewReader(manifest))
	}
	if err == nil {
		err = bundlestore.Rewritten(ctx, a.cfg.Node, append(missing, stored.Manifest)...)
	}
	if err != nil {
		return err
	}
	record := state.ArchivedImage{
		Project:  w.project,
		Stored:   stored,
		Name:     w.Name,
		Aliases:  []string{w.ID, w.Digest},
		Digest:   w.Digest,
		Platform: image.Platform,
		At:       time.Now().UTC(),
	}
	if w.repair { // an earlier image must not become the latest one of its name
		record.Name, record.Digest, record.At = w.archived.Name, w.archived.Digest, w.archived.At
		record.Aliases = nil
	}
	_, err = a.cfg.Node.Propose(ctx, &state.ImageArchived{Image: record})
	return err
}
