package images

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// ImageAllowList has the allowed images, and the containers that use others.
type ImageAllowList = client.ImageAllowListOf[msg.Text]

// NotAllowed is a container whose image is no longer allowed.
type NotAllowed = client.DisallowedContainerOf[msg.Text]

// ImageAllowList reads the list, for administrators.
func (s *Service) ImageAllowList(a auth.Actor) (list ImageAllowList, err error) {
	if err := a.CheckAdmin(); err != nil {
		return list, err
	}
	err = s.store.View(func(tx *state.Tx) (err error) {
		list, err = s.imageAllowList(tx)
		return err
	})
	return list, err
}

func (s *Service) imageAllowList(tx *state.Tx) (list ImageAllowList, err error) {
	list = ImageAllowList{Patterns: []string{}, NotAllowed: []NotAllowed{}}
	patterns, err := tx.ImageAllowList()
	if err != nil || len(patterns) == 0 {
		return list, err
	}
	list.Patterns, list.AllowPushed = patterns, tx.PushedImagesAllowed()
	var wrong error
	statuses := s.cfg.Apps.StatusReader(tx)
	err = tx.EachContainer(func(c state.Container) bool {
		var pushed bool
		if pushed, wrong = tx.UsesPushedImage(c.Project, &c.Spec, &c.Status); wrong != nil {
			return false
		}
		listed := c.Spec.Image() == spec.StaticImage ||
			slices.ContainsFunc(patterns, func(p string) bool { return state.MatchImage(p, c.Spec.Image()) })
		if listed && !(pushed && tx.ForbidsPushedImages()) {
			return true
		}
		var status appstatus.Status
		if status, wrong = statuses.OfContainer(&c); wrong != nil {
			return false
		}
		var project state.Project
		project, _, wrong = tx.Project(c.Project)
		list.NotAllowed = append(list.NotAllowed, NotAllowed{
			ID:           c.ID,
			Title:        c.Spec.Title,
			Project:      c.Project,
			ProjectTitle: project.Title,
			Image:        c.Spec.Image(),
			State:        c.Status.Shown(),
			AppStatus:    status.Text(),
			Pushed:       pushed,
		})
		return wrong == nil
	})
	slices.SortStableFunc(list.NotAllowed, func(a, b NotAllowed) int {
		return cmp.Or(strings.Compare(a.ProjectTitle, b.ProjectTitle), strings.Compare(a.Title, b.Title))
	})
	return list, errors.Join(err, wrong)
}

// BlockedByPush counts the containers that cannot start only because their image was pushed, for administrators. An
// upgrade can cause that without any change to the list.
func (s *Service) BlockedByPush(a auth.Actor) (count int, err error) {
	if err := a.CheckAdmin(); err != nil {
		return 0, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		if !tx.ForbidsPushedImages() {
			return nil
		}
		pushedTo := make(map[string]bool)
		err := tx.EachArchivedImage(func(i state.ArchivedImage) bool {
			if i.Pushed {
				pushedTo[i.Project] = true
			}
			return true
		})
		for project := range pushedTo {
			containers, listErr := tx.ContainersOf(project)
			err = errors.Join(err, listErr)
			for _, c := range containers {
				pushed, pushedErr := tx.UsesPushedImage(project, &c.Spec, &c.Status)
				listed, listedErr := tx.ImageAllowed(c.Spec.Image())
				if err = errors.Join(err, pushedErr, listedErr); pushed && listed {
					count++
				}
			}
		}
		return err
	})
	return count, err
}

// PushRefusal returns why the site accepts no pushes, or nil.
func (s *Service) PushRefusal() error { return s.store.View((*state.Tx).CheckPush) }

// SetImageAllowList replaces the list, for administrators. Blanks around patterns, and empty ones, are left out. If
// allowPushed is nil, the decision about pushed images stays as it is.
func (s *Service) SetImageAllowList(ctx context.Context, a auth.Actor, patterns []string,
	allowPushed *bool) (list ImageAllowList, err error) {
	if err := a.CheckAdmin(); err != nil {
		return list, err
	}
	c := &state.ImageAllowListSet{AllowPushed: allowPushed}
	err = s.store.View(func(tx *state.Tx) error {
		if allowPushed != nil && !*allowPushed && tx.FeatureLevel() < state.Level7 {
			c.AllowPushed = nil // nobody can have allowed them, and the form must work during an upgrade
		}
		return nil
	})
	if err != nil {
		return list, err
	}
	for _, p := range patterns {
		if p = notation.Clean(p); p != "" {
			c.Patterns = append(c.Patterns, p)
		}
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "image_allow_list_set", "update the image allowlist")
	e.Extra = map[string]string{"patterns": strings.Join(c.Patterns, " ")}
	if allowPushed != nil {
		e.Extra["allow_pushed"] = strconv.FormatBool(*allowPushed)
	}
	if _, err = timeline.Act[any](ctx, s.cfg.Timeline, c, e); err != nil {
		return list, err
	}
	return s.ImageAllowList(a)
}
