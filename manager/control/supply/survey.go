package supply

import (
	"context"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/control/operation"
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

// surveyed lists the hosts on which a start would find an image. It is only a hint, because a host that lacks the image
// asks for a copy.
type surveyed = operation.Attempts[[]imagecopy.Holder]

func surveyKey(image transfer.Image) string {
	return fmt.Sprint(image.Project, " ", image.Name, " ", image.PullPolicy, " ", image.Exact, image.Replaces)
}

func surveyIsRecent(_ string, a surveyed) bool { return a.Running || time.Since(a.Ended) <= surveyLife }

// Locate asks the hosts for an instance's image if that is due, and reports whether its placement can proceed.
func (s *Supplier) Locate(in *state.Instance) bool {
	image, _, _ := s.nextImage(in) // the order reports an error
	if image.Exact == nil && !imagecopy.Substitutes(image, imagecopy.Holder{}) || !s.copiesImages() {
		return true
	}
	outdated := func(a surveyed) bool {
		return time.Since(a.Ended) > minSurveyAge && a.Ended.Before(in.Status.ActionAt)
	}
	due := func(a surveyed) bool { return outdated(a) || time.Since(a.Ended) > maxSurveyAge }
	a := s.surveys.Ensure(surveyKey(image), due, func(ctx context.Context, _ surveyed) ([]imagecopy.Holder, error) {
		return s.survey(ctx, image, surveyTimeout), nil
	})
	// A name may have been built a moment ago. Exact images rarely move, so their starts need not wait again.
	return a.Finished > 0 && (image.Exact != nil || !outdated(a))
}

// Prefer adds what is known about an instance's image to its placement.
func (s *Supplier) Prefer(in *state.Instance, want *schedule.Want) {
	image, pushed, _ := s.nextImage(in) // the order reports an error
	want.Pushed = pushed
	latest, _ := s.surveys.Get(surveyKey(image))
	// Hosts with their own builds are as good for a pool, which would otherwise crowd the first one.
	exactOnly := !in.InPool() && slices.ContainsFunc(latest.Result, func(h imagecopy.Holder) bool {
		return !h.ByName && h.Host.ID != in.Node
	})
	for _, h := range latest.Result {
		if !h.ByName || !exactOnly {
			want.ImageHosts = append(want.ImageHosts, h.Host.ID)
			want.LocalBuild = want.LocalBuild || image.Exact == nil && h.Digest == ""
		}
	}
}

// survey returns the hosts that have an image, or one of its name that the project may use instead.
func (s *Supplier) survey(ctx context.Context, image transfer.Image, limit time.Duration) []imagecopy.Holder {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	mayUse := make(map[string]bool) // by digest
	return slices.DeleteFunc(s.images.Find(ctx, image, s.imageHosts()), func(h imagecopy.Holder) bool {
		if !h.ByName || !imagecopy.Substitutes(image, h) || h.Digest == "" {
			return h.ByName && !imagecopy.Substitutes(image, h)
		}
		if _, known := mayUse[h.Digest]; !known {
			mayUse[h.Digest] = s.hasRun(image.Project, h.Digest) || !s.mayBePrivate(image)
		}
		return !mayUse[h.Digest]
	})
}

// mayBePrivate reports whether another project has a login for the image's registry, and so may have pulled it.
func (s *Supplier) mayBePrivate(image transfer.Image) (private bool) {
	registry := state.RegistryOf(image.Name)
	err := s.cfg.Store.View(func(tx *state.Tx) error {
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
