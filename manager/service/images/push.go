package images

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/timeline"
)

const (
	// These limit the concurrent uploads of a manager, each of which holds a buffer of the store. maxProjectUploads
	// applies to each user, so that the members of a project cannot lock each other out.
	maxUploads        = 21
	maxUserUploads    = 16
	maxProjectUploads = 4
	// maxFinishing limits the configurations in memory. Further requests wait.
	maxFinishing = 4
	// recordTimeout limits the commit of a stored blob.
	recordTimeout = 30 * time.Second
)

// StartPush reserves the configuration and the layers of an image, and returns the digests that must be uploaded. What
// other projects have makes no difference.
func (s *Service) StartPush(ctx context.Context, a auth.Actor, project, name string,
	blobs []oci.Blob) (missing []string, err error) {
	store, err := s.pushTarget(ctx, a, project)
	if err != nil {
		return nil, err
	}
	if _, err := state.PushedName(name); err != nil {
		return nil, err
	}
	if len(blobs) == 0 || len(blobs) > oci.MaxLayers+1 {
		return nil, fault.Field("blobs", msg.New("List the configuration and up to %d layers.", oci.MaxLayers))
	}
	// The command checks this too, but the Raft log would keep digests of any length.
	if slices.ContainsFunc(blobs, func(b oci.Blob) bool { return !b.Valid() }) {
		return nil, fault.Field("blobs", "Each blob needs a SHA-256 digest and its uncompressed size.")
	}
	uploads, err := s.reserve(ctx, project, name, blobs)
	for _, u := range uploads {
		if u.Stored {
			if u.Stored, err = oci.Has(ctx, store, u.Blob); err != nil {
				return nil, s.storeError(err)
			}
		}
		if !u.Stored && !slices.Contains(missing, u.Digest) {
			missing = append(missing, u.Digest)
		}
	}
	return missing, err
}

func (s *Service) pushTarget(ctx context.Context, a auth.Actor, project string) (blob.Store, error) {
	if err := a.CheckIn(s.store, project, auth.ManageImages); err != nil {
		return nil, err
	}
	err := s.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < state.ReleaseA3110a68 {
			return consensus.ErrTooEarly
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s.cfg.Content(ctx)
}

func (s *Service) reserve(ctx context.Context, project, name string, blobs []oci.Blob) ([]state.BlobUpload, error) {
	err := s.store.View(func(tx *state.Tx) error {
		if listed, err := tx.ImageAllowed(name); err != nil || !listed {
			return err // the command rejects the name
		}
		return tx.CheckPush()
	})
	if err != nil {
		return nil, err
	}
	return bundlestore.Reserve(ctx, s.cfg.Node,
		&state.ImageUploadStarted{Project: project, Name: name, Blobs: blobs, Pushed: true, At: timeline.Now()})
}

// PushBlob stores a blob that StartPush has reserved. The content may be compressed. It is written even if the store
// has it, so that the response time reveals nothing.
func (s *Service) PushBlob(ctx context.Context, a auth.Actor, project, digest string, content io.Reader) error {
	store, err := s.pushTarget(ctx, a, project)
	if err != nil {
		return err
	}
	uploads, err := s.reserved(ctx, project, digest)
	if err != nil {
		return err
	}
	leave, err := s.uploads.Try(a.User.ID, a.User.ID+"/"+project)
	if err != nil {
		return fault.New(fault.TooMany, "Too many images are being uploaded. Try again in a minute.")
	}
	defer leave()
	plain, err := oci.DecompressUpload(content)
	if err == nil {
		defer plain.Close()
		if err = oci.Put(ctx, store, uploads[0].Blob, plain); err != nil && !errors.As(err, new(oci.InputError)) {
			return s.storeError(err)
		}
	}
	if err != nil {
		return fault.Field("file", msg.New("The upload is incomplete or damaged: %s.", err))
	}
	// The blob counts towards the quota even if the client has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	_, err = s.cfg.Node.Propose(ctx,
		&state.ImageBlobStored{Project: project, Blob: uploads[0].Blob, At: timeline.Now()})
	return err
}

func (s *Service) reserved(ctx context.Context, project string,
	digests ...string) (list []state.BlobUpload, err error) {
	// Another manager may have served the previous request of the push.
	if err := s.cfg.Node.Sync(ctx); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) (err error) {
		list, err = tx.BlobUploads(project, digests)
		return err
	})
	return list, err
}

// storeError keeps paths and server responses from users.
func (s *Service) storeError(err error) error {
	if errors.As(err, new(*fault.Error)) {
		return err
	}
	s.cfg.Logger.Error("content store failed during an image push", "error", err)
	return fault.New(fault.Unavailable, "The content store is unavailable. Try again later, or contact an "+
		"administrator.")
}

// FinishPush gives a name to the image with a configuration, whose blobs the project must have uploaded.
func (s *Service) FinishPush(ctx context.Context, a auth.Actor, project, name, configDigest string) (Image, error) {
	store, err := s.pushTarget(ctx, a, project)
	if err != nil {
		return Image{}, err
	}
	if name, err = state.PushedName(name); err != nil {
		return Image{}, err
	}
	select {
	case s.finishing <- struct{}{}:
		defer func() { <-s.finishing }()
	case <-ctx.Done():
		return Image{}, ctx.Err()
	}
	blobs, err := s.uploaded(ctx, store, project, configDigest)
	if err != nil {
		return Image{}, err
	}
	config, err := s.readConfig(ctx, store, blobs[0])
	if err != nil {
		return Image{}, err
	}
	layers, err := s.uploaded(ctx, store, project, config.Layers...)
	if err != nil {
		return Image{}, err
	}
	stored, manifest := oci.NewStored(blobs[0], layers)
	if _, err := s.reserve(ctx, project, name, stored.Blobs()); err != nil {
		return Image{}, err
	}
	if err := oci.Put(ctx, store, stored.Manifest, bytes.NewReader(manifest)); err != nil {
		return Image{}, s.storeError(err)
	}
	if err := bundlestore.Rewritten(ctx, s.cfg.Node, stored.Manifest); err != nil {
		return Image{}, err
	}
	warnings, err := s.architectureWarnings(config.Architecture)
	if err != nil {
		return Image{}, err
	}
	e := timeline.NewEvent(a, timeline.AppContainers, project, "image_push", "push the image {image}",
		imageObject(name))
	e.Extra = map[string]string{"image_id": configDigest}
	c := &state.ImageArchived{Image: state.ArchivedImage{
		Project:  project,
		Stored:   stored,
		Name:     name,
		Pushed:   true,
		Platform: config.Platform(),
		Ports:    tcpPorts(config.Ports),
		Volumes:  wire.NewImageVolumes(slices.Sorted(maps.Keys(config.Volumes))).Paths,
		User:     a.User.Name,
		At:       timeline.Now(),
	}}
	image, err := timeline.Act[state.ArchivedImage](ctx, s.cfg.Timeline, c, e)
	if err != nil {
		return Image{}, err
	}
	// This frees the quota of a previous version that has never run. If it fails, the periodic task repeats it.
	_, _ = s.cfg.Node.Propose(ctx, &state.ImagesExpired{Project: project, At: timeline.Now()})
	return Image{ArchivedImage: image, Current: true, Warnings: warnings}, nil
}

// architectureWarnings warns if no Docker host can run an image. It is no error, because such a host can join later.
func (s *Service) architectureWarnings(architecture string) (warnings []msg.Text, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		hosts, err := tx.Agents()
		hosts = slices.DeleteFunc(hosts, func(n state.Node) bool { return n.NeverConnected() })
		mayRun := func(n state.Node) bool { return n.Architecture == "" || oci.RunsOn(architecture, n.Architecture) }
		if len(hosts) > 0 && !slices.ContainsFunc(hosts, mayRun) {
			warnings = []msg.Text{msg.New("No Docker host can run this image, because it is built for the CPU "+
				"architecture %s. Build it with docker build --platform linux/%s, and push it again.",
				human.Truncate(architecture, 20), hosts[0].Architecture)}
		}
		return err
	})
	return warnings, err
}

// uploaded returns blobs that the project has sent, and that the store still has.
func (s *Service) uploaded(ctx context.Context, store blob.Store, project string,
	digests ...string) (blobs []oci.Blob, err error) {
	uploads, err := s.reserved(ctx, project, digests...)
	for _, u := range uploads {
		if u.Stored {
			if u.Stored, err = oci.Has(ctx, store, u.Blob); err != nil {
				return nil, s.storeError(err)
			}
		}
		if !u.Stored {
			return nil, fault.New(fault.Conflict,
				msg.New("The blob %s was not uploaded. Push the image again.", u.Digest))
		}
		blobs = append(blobs, u.Blob)
	}
	return blobs, err
}

func (s *Service) readConfig(ctx context.Context, store blob.Store, b oci.Blob) (config oci.Config, err error) {
	if b.Size > oci.MaxConfig {
		return config, fault.Field("config", "This blob is too large for an image configuration.")
	}
	var content bytes.Buffer
	if err := oci.Copy(ctx, &content, store, b); err != nil {
		return config, s.storeError(err)
	}
	if config, err = oci.ParseConfig(content.Bytes()); err != nil {
		return config, fault.Field("config", msg.OfError(err))
	}
	if config.OS != "linux" {
		return config, fault.Field("config",
			msg.New("This image is for %s. Kiosc runs only Linux images.", config.Platform()))
	}
	return config, nil
}

func tcpPorts(exposed map[string]struct{}) (ports []uint16) {
	for text := range exposed {
		if port, err := strconv.ParseUint(strings.TrimSuffix(text, "/tcp"), 10, 16); err == nil && port > 0 {
			ports = append(ports, uint16(port))
		}
	}
	slices.Sort(ports)
	return ports[:min(len(ports), maxPorts)]
}
