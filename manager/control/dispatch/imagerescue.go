package dispatch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/control/schedule"
)

// rescueEvery is how often a drained host is checked again for images that exist only there.
const rescueEvery = 10 * time.Minute

// rescue copies the images that exist only on a draining host, and that stopped apps or pinned revisions need.
type rescue struct {
	background
	drain time.Time // Node.DrainBy, which identifies the drain
	idle  bool      // no container was active when the last pass began
	next  time.Time // zero while a pass runs

	status wire.DrainImages
}

// rescueImages starts the passes that are due.
func (p *placer) rescueImages(ctx context.Context) {
	w, enabled := &p.lead.images, len(p.lead.draining) > 0 && p.copiesImages()
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.rescues, func(id string, r *rescue) bool {
		h := p.hosts[id]
		over := h == nil || h.Node.Availability != state.Draining || !h.Node.DrainBy.Equal(r.drain) || h.Away != ""
		if over {
			r.stop()
		}
		return over
	})
	for id, h := range p.hosts {
		if !enabled || h.Node.Availability != state.Draining || h.Away != "" || !h.SupportsTransfers {
			continue
		}
		r, idle := w.rescues[id], h.Usage.Active == 0
		switch {
		case r == nil:
			r = &rescue{drain: h.Node.DrainBy}
			w.rescues[id] = r
		case r.next.IsZero() || time.Now().Before(r.next) && (r.idle || !idle):
			continue
		}
		r.idle, r.next = idle, time.Time{}
		var targets []schedule.Host
		for _, other := range p.ids {
			if t := p.hosts[other]; t.Node.Availability != state.Draining && t.Away == "" && t.SupportsTransfers {
				targets = append(targets, *t)
			}
		}
		r.start(ctx, p.lead, func(ctx context.Context) {
			began := time.Now()
			warning := p.lead.rescueFrom(ctx, id, targets, func(text msg.Text, percent int) {
				w.update(func() { r.status.Step, r.status.Percent = text, percent })
			})
			w.update(func() {
				r.status = wire.DrainImages{Checked: r.drain, Warning: warning}
				if r.next = time.Now().Add(rescueEvery); warning != "" {
					r.next = retryTime(began)
				}
			})
		})
	}
}

// rescueFrom makes one pass. It returns a warning if images remain.
func (l *leadership) rescueFrom(ctx context.Context, node string, targets []schedule.Host,
	progress func(msg.Text, int)) (warning msg.Text) {
	var needs []state.Instance
	err := l.d.store.View(func(tx *state.Tx) (err error) {
		needs, err = neededImages(tx, node)
		return err
	})
	if err != nil {
		return msg.OfError(err)
	}
	others := make([]imagecopy.Host, len(targets))
	for i, t := range targets {
		others[i].ID = t.Node.ID
	}
	remaining := 0
	for i := 0; i < len(needs) && ctx.Err() == nil; i++ {
		in := &needs[i]
		image := nextImage(in)
		isExact := func(h imagecopy.Holder) bool { return !h.ByName }
		isSource := func(h imagecopy.Holder) bool { return !h.ByName && !h.Foreign }
		if !slices.ContainsFunc(l.d.images.Find(ctx, image, []imagecopy.Host{{ID: node}}), isExact) ||
			slices.ContainsFunc(l.d.images.Find(ctx, image, others), isSource) {
			continue
		}
		if err := l.rescueImage(ctx, in, targets, progress); err != nil {
			remaining++
			warning = msg.New("The image %s of the container %s exists only on this host, and could not be copied: %s.",
				image.Name, in.Spec.Title, err)
		}
	}
	if remaining > 1 {
		warning = msg.New("%s Other images that remain: %d.", warning, remaining-1)
	}
	return warning
}

// rescueImage tries the hosts that could run the container first. Any other can pass the image on, but does not
// pull it, because it should not get the registry login.
func (l *leadership) rescueImage(ctx context.Context, in *state.Instance, targets []schedule.Host,
	progress func(msg.Text, int)) error {
	err := msg.Error("no other Docker host is available")
	targets = slices.DeleteFunc(slices.Clone(targets), func(h schedule.Host) bool { return h.Full != "" })
	for range min(len(targets), startTries) {
		id, _ := schedule.Pick(schedule.Want{Instance: in}, targets)
		fits := id != ""
		id = cmp.Or(id, targets[0].Node.ID)
		targets = slices.DeleteFunc(targets, func(h schedule.Host) bool { return h.Node.ID == id })
		var r imagecopy.Request
		switch r, err = l.imageRequest(in, id, progress); {
		case err == nil && fits:
			_, err = l.d.images.Ensure(ctx, r)
		case err == nil:
			_, err = l.d.images.Copy(ctx, r, "no Docker host can run the container")
		}
		if err == nil {
			break
		}
	}
	return err
}

// neededImages returns a stand-in instance pinned to each image that a next start may need. It omits the images of the
// apps that run on the node, which move with them.
func neededImages(tx *state.Tx, node string) (needs []state.Instance, err error) {
	seen := make(map[[2]string]bool)
	on, err := tx.InstancesOn(node)
	if err != nil {
		return nil, err
	}
	for _, in := range on {
		if image, ok := in.ExactImage(); ok && in.Status.State == state.Running {
			seen[[2]string{in.Project, image.Hash()}] = true
		}
	}
	add := func(in state.Instance) bool {
		image, ok := in.ExactImage()
		if key := [2]string{in.Project, image.Hash()}; ok && !seen[key] {
			seen[key], in.Status.Pinned, in.Node = true, image, ""
			needs = append(needs, in)
		}
		return true
	}
	if err := tx.EachInstance(add); err != nil {
		return nil, err
	}
	err = tx.EachContainer(func(c state.Container) bool { // a pool may have no instance
		return add(state.Instance{ID: c.ID, Container: c.ID, Project: c.Project, Spec: c.Spec, Secrets: c.Secrets,
			Status: state.Status{Used: c.Status.Used, Pinned: c.Status.Pinned}})
	})
	return needs, err
}

// drainImages returns the status of a host's rescue, or nil if it can have none.
func (s *orderStream) drainImages() *wire.DrainImages {
	host, w := s.status(), &s.lead.images
	if !host.ready || !host.supportsTransfers || !host.dockerAway.IsZero() || !s.d.hasLevel(state.ReleaseA3110a68) {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := w.rescues[s.node]; r != nil {
		return new(r.status)
	}
	return &wire.DrainImages{}
}
