package supply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/control/operation"
	"kiosc/manager/control/schedule"
)

// rescueEvery is how often a drained host is checked again for images that exist only there.
const rescueEvery = 10 * time.Minute

// drain identifies one drain of a host by its deadline.
type drain struct {
	node     string
	deadline int64 // Unix nanoseconds
}

func drainOf(n *state.Node) drain { return drain{n.ID, n.DrainBy.UnixNano()} }

// rescuePass is the result of one search for images that exist only on a draining host.
type rescuePass struct {
	status wire.DrainImages
	idle   bool // no container was active when it began
}

// neededImage is an image that the next start of an app may need.
type neededImage struct {
	app   App
	image transfer.Image
}

// Rescue copies the images that exist only on a draining host, and that stopped apps or pinned revisions need. It
// starts the passes that are due. hosts are all Docker hosts, by ID.
func (s *Supplier) Rescue(hosts map[string]*schedule.Host) {
	draining := func(h *schedule.Host) bool { return h != nil && h.Node.Availability == state.Draining && h.Away == "" }
	s.rescues.Retain(func(d drain, _ operation.Attempts[rescuePass]) bool {
		return draining(hosts[d.node]) && drainOf(&hosts[d.node].Node) == d
	})
	for _, h := range hosts {
		if !draining(h) || !h.SupportsTransfers || !s.copiesImages() {
			continue
		}
		var targets []schedule.Host
		for _, id := range slices.Sorted(maps.Keys(hosts)) {
			if t := hosts[id]; t.Node.Availability != state.Draining && t.Away == "" && t.SupportsTransfers {
				targets = append(targets, *t)
			}
		}
		idle := h.Usage.Active == 0
		s.rescues.Ensure(drainOf(&h.Node), func(last operation.Attempts[rescuePass]) bool {
			if last.Result.status.Warning != "" {
				return idle && !last.Result.idle || retryDue(last.Began, last.Ended)
			}
			return idle && !last.Result.idle || time.Since(last.Ended) >= rescueEvery
		}, s.rescuePass(h.Node, idle, targets))
	}
}

// RescueStatus returns the status of a host's rescue, or nil if it can have none.
func (s *Supplier) RescueStatus(node string) *wire.DrainImages {
	if !s.cfg.Host(node).runsImageJobs() || !s.copiesImages() {
		return nil
	}
	for d, a := range s.rescues.All() {
		if d.node == node {
			return &a.Result.status
		}
	}
	return &wire.DrainImages{}
}

func (s *Supplier) rescuePass(from state.Node, idle bool, targets []schedule.Host) operation.Work[rescuePass] {
	return func(ctx context.Context, last operation.Attempts[rescuePass]) (rescuePass, error) {
		warning := s.rescueFrom(ctx, from.ID, targets, func(step msg.Text, percent int) {
			if partial := last.Result; ctx.Err() == nil {
				partial.status.Step, partial.status.Percent = step, percent
				s.rescues.Partial(drainOf(&from), partial)
			}
		})
		return rescuePass{wire.DrainImages{Checked: from.DrainBy, Warning: warning}, idle}, nil
	}
}

// rescueFrom returns a warning if images remain.
func (s *Supplier) rescueFrom(ctx context.Context, node string, targets []schedule.Host,
	progress func(msg.Text, int)) (warning msg.Text) {
	var needs []neededImage
	err := s.cfg.Store.View(func(tx *state.Tx) (err error) {
		needs, err = neededImages(tx, node)
		return err
	})
	if err != nil {
		return msg.OfError(fmt.Errorf("listing the images in use: %w", err))
	}
	others := make([]imagecopy.Host, len(targets))
	for i, t := range targets {
		others[i].ID = t.Node.ID
	}
	isExact := func(h imagecopy.Holder) bool { return !h.ByName }
	isSource := func(h imagecopy.Holder) bool { return !h.ByName && !h.Foreign }
	remaining := 0
	for _, n := range needs {
		if ctx.Err() != nil ||
			!slices.ContainsFunc(s.images.Find(ctx, n.image, []imagecopy.Host{{ID: node}}), isExact) ||
			slices.ContainsFunc(s.images.Find(ctx, n.image, others), isSource) {
			continue
		}
		if err := s.rescueImage(ctx, n, targets, progress); err != nil {
			remaining++
			warning = msg.New("The image %s of the app %s exists only on this host, and could not be copied: %s.",
				n.image.Name, n.app.Spec.Title, err)
		}
	}
	if remaining > 1 {
		warning = msg.New("%s Other images that remain: %d.", warning, remaining-1)
	}
	return warning
}

// rescueImage tries the hosts that could run the container first. Any other can pass the image on, but does not
// pull it, because it should not get the registry login.
func (s *Supplier) rescueImage(ctx context.Context, n neededImage, targets []schedule.Host,
	progress func(msg.Text, int)) error {
	err := msg.Error("no other Docker host is available")
	targets = slices.DeleteFunc(slices.Clone(targets), func(h schedule.Host) bool { return h.Full != "" })
	for range min(len(targets), maxHosts) {
		id, _ := schedule.Pick(schedule.Want{Spec: n.app.Spec}, targets)
		fits := id != ""
		id = cmp.Or(id, targets[0].Node.ID)
		targets = slices.DeleteFunc(targets, func(h schedule.Host) bool { return h.Node.ID == id })
		var r imagecopy.Request
		switch r, err = s.request(n.app, n.image, id, progress); {
		case err == nil && fits:
			_, err = s.images.Ensure(ctx, r)
		case err == nil:
			_, err = s.images.Copy(ctx, r, "no Docker host can run the app")
		}
		if err == nil {
			break
		}
	}
	return err
}

// neededImages pins each image, so that no other of its name counts. It omits the images of the apps that run on the
// node, which move with them.
func neededImages(tx *state.Tx, node string) (needs []neededImage, err error) {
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
	add := func(app App, image state.UsedImage) {
		if key := [2]string{app.Project, image.Hash()}; !seen[key] {
			seen[key] = true
			needs = append(needs, neededImage{app, exactImage(app, image, true)})
		}
	}
	err = tx.EachInstance(func(in state.Instance) bool {
		if image, ok := in.ExactImage(); ok {
			add(AppOf(&in), image)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	err = tx.EachContainer(func(c state.Container) bool { // a pool may have no instance
		for _, image := range []state.UsedImage{c.Status.Pinned, c.Status.Used} {
			if image.ID != "" && image.Name == c.Spec.Image() {
				add(App{c.Project, c.ID, &c.Spec, c.Secrets}, image)
				break
			}
		}
		return true
	})
	return needs, err
}
