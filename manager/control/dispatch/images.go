package dispatch

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/imagecopy"
)

// EnsureImage blocks until a node has the image for the next start of an instance. It pulls the image, or else copies
// it from another host or from Config.ImageFallback. progress must not block. It works only on the leader, and returns
// transfer.ErrUnsupported if the node's agent is too old.
func (d *Dispatcher) EnsureImage(ctx context.Context, in *state.Instance, node string,
	progress func(text msg.Text, percent int)) error {
	l := d.leadership()
	if l == nil {
		return msg.Error("this manager is no longer the leader")
	}
	r, err := l.imageRequest(in, node, progress)
	if err == nil {
		_, err = d.images.Ensure(ctx, r)
	}
	return err
}

// nextImage returns the image of an instance's next start.
func nextImage(in *state.Instance) transfer.Image {
	exact, pull := imageOf(in)
	return transfer.Image{
		Project:    in.Project,
		Name:       in.Spec.Image(),
		PullPolicy: string(pull),
		Exact:      exact,
		Replaces:   replacedImage(in),
	}
}

func (l *leadership) imageRequest(in *state.Instance, node string,
	progress func(msg.Text, int)) (r imagecopy.Request, err error) {
	r.Timeout, r.Progress = time.Duration(in.Spec.Timeout)*time.Second, progress
	r.Target = imagecopy.Host{ID: node, Name: l.d.store.NodeName(node), Trusted: true}
	project := in.Project
	r.HasRun = func(digest string) bool { return l.d.hasRun(project, digest) }
	err = l.d.store.View(func(tx *state.Tx) (err error) {
		if in, err = tx.WithPushedImage(in); err != nil {
			return err
		}
		r.Image = nextImage(in)
		if r.Login, err = l.d.login(tx, in); err != nil {
			return err
		}
		instances, err := tx.InstancesIn(project)
		if err != nil {
			return err
		}
		hosts, err := l.imageHosts(tx)
		for _, h := range hosts {
			h.Trusted = slices.ContainsFunc(instances, func(in state.Instance) bool { return in.Node == h.ID })
			if h.ID != node {
				r.Sources = append(r.Sources, h)
			}
		}
		return err
	})
	return r, err
}

// imageHosts returns the hosts that can run image jobs now.
func (l *leadership) imageHosts(tx *state.Tx) (hosts []imagecopy.Host, err error) {
	agents, err := tx.Agents()
	for _, n := range agents {
		if s := l.stream(n.ID); s != nil {
			if host := s.status(); host.ready && host.supportsTransfers && host.dockerAway.IsZero() {
				hosts = append(hosts, imagecopy.Host{ID: n.ID, Name: n.Name})
			}
		}
	}
	return hosts, err
}

// hasRun reports whether a revision in the project has run the image with a registry digest.
func (d *Dispatcher) hasRun(project, digest string) (found bool) {
	err := d.store.View(func(tx *state.Tx) error {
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
