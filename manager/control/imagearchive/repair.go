package imagearchive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/manager/control/bundlestore"
)

// repair stores again what the Docker hosts still have of damaged images and bundles. The result is empty if none is
// left. A repair that fails is no failure of the task, because the damage is reported as such.
func (a *Archive) repair(ctx context.Context, now bool) (msg.Text, error) {
	var marks map[string]state.DamagedBlob
	var damaged []state.DamagedContent
	list := func(tx *state.Tx) (err error) {
		if marks, err = tx.DamagedBlobs(); err == nil {
			damaged, err = tx.DamagedContent()
		}
		return err
	}
	if err := a.state.View(list); err != nil || len(marks) == 0 {
		a.repairs = nil
		return "", err
	}
	store, err := a.cfg.Store(ctx)
	if err != nil { // the store reports its own problems
		return "", nil
	}
	if err := a.dropMarks(ctx, store, marks, damaged); err != nil {
		return "", err
	}
	failures, failedHosts := make(map[wantedKey]failure), make(map[string]bool)
	for _, d := range damaged {
		key := keyOf(&d)
		f := a.repairs[key]
		if now || time.Now().After(f.retry) {
			switch err := a.repairOne(ctx, store, &d, failedHosts); {
			case ctx.Err() != nil:
				return "", ctx.Err()
			case err == nil:
				continue
			case !errors.Is(err, errNoHost):
				a.cfg.Logger.Warn("cannot repair an image or a bundle", "project", key.project, "id", key.id,
					"error", err)
				f.count++
			}
			f.retry = time.Now().Add(backoff.Policy{First: firstRetry, Max: lastRetry}.Delay(max(f.count, 1)))
		}
		failures[key] = f
	}
	a.repairs = failures
	if err := a.state.View(list); err != nil || len(damaged) == 0 {
		return "", err
	}
	return msg.New("Damaged images and code uploads that could not be stored again: %d.", len(damaged)), nil
}

// dropMarks drops the marks that nothing refers to. It first deletes their corrupt objects, which an upload's
// reservation may have protected until now.
func (a *Archive) dropMarks(ctx context.Context, store blob.Store, marks map[string]state.DamagedBlob,
	damaged []state.DamagedContent) error {
	c := &state.BlobsVerified{At: time.Now().UTC()}
	var due bool
	err := a.state.View(func(tx *state.Tx) (err error) {
		due, err = c.Due(tx)
		return err
	})
	if err != nil || !due {
		return err
	}
	for _, d := range damaged {
		for _, b := range d.Blobs {
			delete(marks, b.Digest)
		}
	}
	if err = a.examine(ctx, store, slices.Collect(maps.Keys(marks))); err == nil {
		_, err = a.cfg.Node.Propose(ctx, c)
	}
	return err
}

func keyOf(d *state.DamagedContent) wantedKey {
	if d.Image != nil {
		return wantedKey{d.Project, d.Image.Manifest.Digest}
	}
	return wantedKey{d.Project, d.Bundle.ID}
}

func (a *Archive) repairOne(ctx context.Context, store blob.Store, d *state.DamagedContent,
	failedHosts map[string]bool) error {
	// An earlier repair may have stored a shared blob, or an administrator may have restored the file.
	lost, err := a.damagedAmong(d.Blobs...)
	if err == nil {
		err = a.examine(ctx, store, digestsOf(lost))
	}
	if err == nil {
		lost, err = a.damagedAmong(lost...)
	}
	switch {
	case err != nil || len(lost) == 0:
		return err
	case d.Bundle != nil:
		return a.repairBundle(ctx, store, d.Bundle, lost, failedHosts)
	case slices.Equal(lost, []oci.Blob{d.Image.Manifest}):
		_, manifest := oci.NewStored(d.Image.Config, d.Image.Layers)
		return a.replace(ctx, store, d.Project, d.Image.Manifest, bytes.NewReader(manifest))
	}
	return a.repairImage(ctx, store, d.Image)
}

// repairImage looks for the image under each ID that the project's containers use, because those differ by engine.
func (a *Archive) repairImage(ctx context.Context, store blob.Store, image *state.ArchivedImage) error {
	var use state.ImageUse
	err := a.state.View(func(tx *state.Tx) (err error) {
		use, err = tx.ImageUseOf(image.Project)
		return err
	})
	if err != nil {
		return err
	}
	var known []state.UsedImage
	var nodes []string
	for _, e := range use.Exact {
		if image.Matches(e.UsedImage) {
			if nodes = append(nodes, e.Node); !slices.Contains(known, e.UsedImage) {
				known = append(known, e.UsedImage)
			}
		}
	}
	if len(known) == 0 {
		known = []state.UsedImage{{Name: image.Name, ID: image.Config.Digest, Digest: image.Digest}}
	}
	for _, u := range known {
		w := &wanted{UsedImage: u, project: image.Project, nodes: nodes, archived: image, repair: true}
		if err = a.save(ctx, store, w); err == nil {
			break
		}
	}
	return err
}

// replace writes a damaged blob of a project if the content matches it, and clears its mark.
func (a *Archive) replace(ctx context.Context, store blob.Store, project string, b oci.Blob, content io.Reader) error {
	_, err := a.cfg.Node.Propose(ctx,
		&state.ImageUploadStarted{Project: project, Blobs: []oci.Blob{b}, At: time.Now().UTC()})
	if err == nil {
		err = oci.Put(ctx, store, b, content)
	}
	if err != nil {
		return err
	}
	return bundlestore.Rewritten(ctx, a.cfg.Node, b)
}
