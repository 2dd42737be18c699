package supply

import (
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
)

// ImageOf returns the image of an instance's next start.
func ImageOf(in *state.Instance) transfer.Image {
	if used, ok := in.ExactImage(); ok {
		return exactImage(AppOf(in), used, used == in.Status.Pinned)
	}
	image := transfer.Image{
		Project:    in.Project,
		Name:       in.Spec.Image(),
		PullPolicy: string(in.Spec.PullPolicy),
		Replaces:   replacedImage(in),
	}
	if in.PullsNew() {
		image.PullPolicy = string(spec.PullAlways)
	}
	return image
}

func exactImage(app App, used state.UsedImage, pinned bool) transfer.Image {
	image := transfer.Image{
		Project:    app.Project,
		Name:       app.Spec.Image(),
		PullPolicy: string(app.Spec.PullPolicy),
		Exact:      &wire.ExactImage{ID: used.ID, Digest: used.Digest, Pinned: pinned},
	}
	if pinned && used.Digest == "" {
		// Older agents ignore Pinned, and use the tag unless there is a digest. With this one, they fail instead.
		image.Exact.Digest, image.PullPolicy = used.ID, string(spec.PullNever)
	}
	return image
}

// replacedImage returns wire.Spec.Replaces. Only the agent can tell whether a recorded digest is really a registry's.
func replacedImage(in *state.Instance) *wire.FormerImage {
	if in.Spec.PullPolicy == spec.PullAlways || in.Spec.PullPolicy == spec.PullNever {
		return nil
	}
	var former wire.FormerImage
	if used := in.Status.Used; used.Name == in.Spec.Image() {
		former = wire.FormerImage{ID: used.ID, Digest: used.Digest, Local: used.Digest == ""}
	}
	// A pool has no exact image from "Update image" until an instance has started, even if it is restarted meanwhile.
	if !in.Status.NewImage && !former.Local {
		return nil
	}
	return &former
}

// nextImage is ImageOf with pushed images, which a host's own image of the same name must not replace.
func (s *Supplier) nextImage(in *state.Instance) (image transfer.Image, pushed bool, err error) {
	next := in
	err = s.cfg.Store.View(func(tx *state.Tx) (err error) {
		next, err = tx.WithPushedImage(in)
		return err
	})
	return ImageOf(next), next != in, err
}

// startRequest asks for the image of an instance's next start on a node.
func (s *Supplier) startRequest(in *state.Instance, node string,
	progress func(msg.Text, int)) (imagecopy.Request, error) {
	image, _, err := s.nextImage(in)
	if err != nil {
		return imagecopy.Request{}, fmt.Errorf("looking for a pushed image: %w", err)
	}
	return s.request(AppOf(in), image, node, progress)
}

func (s *Supplier) request(app App, image transfer.Image, node string,
	progress func(msg.Text, int)) (r imagecopy.Request, err error) {
	r.Image, r.Timeout, r.Progress = image, time.Duration(app.Spec.Timeout)*time.Second, progress
	r.Target = imagecopy.Host{ID: node, Name: s.cfg.Store.NodeName(node), Trusted: true}
	r.HasRun = func(digest string) bool { return s.hasRun(app.Project, digest) }
	var instances []state.Instance
	err = s.cfg.Store.View(func(tx *state.Tx) (err error) {
		if r.Login, err = s.cfg.Login(tx, app); err == nil {
			instances, err = tx.InstancesIn(app.Project)
		}
		return err
	})
	for _, h := range s.imageHosts() {
		h.Trusted = slices.ContainsFunc(instances, func(in state.Instance) bool { return in.Node == h.ID })
		if h.ID != node {
			r.Sources = append(r.Sources, h)
		}
	}
	return r, err
}

// agents returns nothing if the state cannot be read, which also stops the dispatcher.
func (s *Supplier) agents() (agents []state.Node) {
	err := s.cfg.Store.View(func(tx *state.Tx) (err error) {
		agents, err = tx.Agents()
		return err
	})
	if err != nil {
		s.cfg.Logger.Error("cannot list the Docker hosts", "error", err)
	}
	return agents
}

// imageHosts returns the hosts that can run image jobs now.
func (s *Supplier) imageHosts() (hosts []imagecopy.Host) {
	for _, n := range s.agents() {
		if s.cfg.Host(n.ID).runsImageJobs() {
			hosts = append(hosts, imagecopy.Host{ID: n.ID, Name: n.Name})
		}
	}
	return hosts
}

// hasRun reports whether a revision in the project has run the image with a registry digest.
func (s *Supplier) hasRun(project, digest string) (found bool) {
	err := s.cfg.Store.View(func(tx *state.Tx) error {
		containers, err := tx.ContainersOf(project)
		for i := 0; i < len(containers) && err == nil && !found; i++ {
			var revisions []state.Revision
			revisions, err = tx.RevisionsOf(&containers[i])
			found = slices.ContainsFunc(revisions, func(r state.Revision) bool { return r.Resolved.Digest == digest })
		}
		return err
	})
	return err == nil && found
}
