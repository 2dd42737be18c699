package dispatch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/control/schedule"
)

const (
	// surveyTimeout limits how long a placement waits for hosts to report whether they have its image.
	surveyTimeout = 2 * time.Second
	// A survey is repeated for a later action after minSurveyAge, and for the same one after maxSurveyAge.
	minSurveyAge = time.Second
	maxSurveyAge = 30 * time.Second
	surveyLife   = 10 * time.Minute
)

// survey lists the hosts on which a start would find an image. It is only a hint, because a host that lacks the image
// asks for a copy.
type survey struct {
	holders []imagecopy.Holder
	at      time.Time // zero until the first result
	running bool
}

// surveyedImage is nextImage with pushed images, so that a host's own image of the same name attracts no start.
func (d *Dispatcher) surveyedImage(in *state.Instance) (image transfer.Image, pushed bool) {
	next := in
	_ = d.store.View(func(tx *state.Tx) (err error) { // the order reports an error
		next, err = tx.WithPushedImage(in)
		return err
	})
	return nextImage(next), next != in
}

func surveyKey(image transfer.Image) string {
	return fmt.Sprint(image.Project, " ", image.Name, " ", image.PullPolicy, " ", image.Exact, image.Replaces)
}

// locateImage starts a survey if one is due, and reports whether the placement of c can proceed.
func (p *placer) locateImage(ctx context.Context, c *state.Instance) bool {
	image, _ := p.d.surveyedImage(c)
	if !p.copiesImages() || len(p.homes[c.ID]) > 0 || len(p.ids) < 2 ||
		image.Exact == nil && !imagecopy.Substitutes(image, imagecopy.Holder{}) {
		return true
	}
	w, key := &p.lead.images, surveyKey(image)
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.surveys[key]
	if s == nil {
		s = &survey{}
		w.surveys[key] = s
	}
	age := time.Since(s.at)
	outdated := s.at.IsZero() || age > minSurveyAge && s.at.Before(c.Status.ActionAt)
	if !s.running && (outdated || age > maxSurveyAge) {
		s.running = true
		p.lead.running.Go(func() {
			holders := p.lead.surveyImage(ctx, image, surveyTimeout)
			w.update(func() { *s = survey{holders: holders, at: time.Now()} })
			p.d.wake()
		})
	}
	// A name may have been built a moment ago. Exact images rarely move, so their starts need not wait again.
	return !outdated || image.Exact != nil && !s.at.IsZero()
}

// copiesImages reports whether the cluster can run image jobs at all.
func (p *placer) copiesImages() bool {
	return slices.ContainsFunc(p.ids, func(id string) bool { return p.hosts[id].SupportsTransfers }) &&
		p.d.hasLevel(state.ReleaseA3110a68)
}

func (l *leadership) surveyImage(ctx context.Context, image transfer.Image, limit time.Duration) []imagecopy.Holder {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var hosts []imagecopy.Host
	err := l.d.store.View(func(tx *state.Tx) (err error) {
		hosts, err = l.imageHosts(tx)
		return err
	})
	if err != nil {
		l.d.logger.Error("cannot list the Docker hosts", "error", err)
	}
	mayUse := make(map[string]bool) // by digest
	return slices.DeleteFunc(l.d.images.Find(ctx, image, hosts), func(h imagecopy.Holder) bool {
		if !h.ByName || !imagecopy.Substitutes(image, h) || h.Digest == "" {
			return h.ByName && !imagecopy.Substitutes(image, h)
		}
		if _, known := mayUse[h.Digest]; !known {
			mayUse[h.Digest] = l.d.hasRun(image.Project, h.Digest) || !l.d.mayBePrivate(image)
		}
		return !mayUse[h.Digest]
	})
}

// mayBePrivate reports whether another project has a login for the image's registry, and so may have pulled it.
func (d *Dispatcher) mayBePrivate(image transfer.Image) (private bool) {
	registry := state.RegistryOf(image.Name)
	err := d.store.View(func(tx *state.Tx) error {
		projects, err := tx.Projects()
		for i := 0; i < len(projects) && err == nil && !private; i++ {
			if projects[i].ID != image.Project {
				_, private, err = tx.Registry(projects[i].ID, registry)
			}
		}
		if err != nil || private {
			return err
		}
		return tx.EachContainer(func(c state.Container) bool {
			private = c.Project != image.Project && c.Spec.RegistryUser != "" &&
				state.RegistryOf(c.Spec.Image()) == registry
			return !private
		})
	})
	return private || err != nil
}

// preferImage adds the result of the latest survey to a placement.
func (p *placer) preferImage(want *schedule.Want) {
	image, pushed := p.d.surveyedImage(want.Instance)
	want.Pushed = pushed
	var holders []imagecopy.Holder
	p.lead.images.update(func() {
		if s := p.lead.images.surveys[surveyKey(image)]; s != nil {
			holders = s.holders
		}
	})
	// Hosts with their own builds are as good for a pool, which would otherwise crowd the first one.
	exactOnly := !want.InPool() && slices.ContainsFunc(holders, func(h imagecopy.Holder) bool {
		return !h.ByName && h.Host.ID != want.Node
	})
	for _, h := range holders {
		if !h.ByName || !exactOnly {
			want.ImageHosts = append(want.ImageHosts, h.Host.ID)
			want.LocalBuild = want.LocalBuild || image.Exact == nil && h.Digest == ""
		}
	}
}
