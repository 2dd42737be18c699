package images

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Image is a project's image under one of its names.
type Image struct {
	state.ArchivedImage
	// Current means that it is the latest push under this name.
	Current bool
	// UsedBy is the title of a container that needs it, if any.
	UsedBy string
	Damage state.Damage
	// Warnings are set only in the result of a push.
	Warnings []msg.Text
}

// Images lists a project's pushed and archived images by name, newest first.
func (s *Service) Images(a auth.Actor, project string) (list []Image, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewContainer); err != nil {
			return err
		}
		images, imagesErr := tx.ArchivedImagesOf(project)
		tags, tagsErr := tx.ImageTagsOf(project)
		use, useErr := tx.ImageUseOf(project)
		for _, image := range images {
			row, before := Image{ArchivedImage: image, Damage: tx.ImageDamage(&image)}, len(list)
			row.UsedBy, _ = use.UserOf(&image)
			for _, tag := range tags {
				if named := row; tag.Manifest == image.Manifest.Digest {
					named.Name, named.User, named.At, named.Current = tag.Name, tag.User, tag.At, true
					named.UsedBy = cmp.Or(use.Names[tag.Name], row.UsedBy)
					list = append(list, named)
				}
			}
			if len(list) == before {
				list = append(list, row)
			}
		}
		return errors.Join(imagesErr, tagsErr, useErr)
	})
	slices.SortFunc(list, func(a, b Image) int {
		return cmp.Or(strings.Compare(state.ShortImage(a.Name), state.ShortImage(b.Name)), b.At.Compare(a.At))
	})
	return list, err
}

var imageID = regexp.MustCompile(`^(?:sha256:)?([0-9a-f]{12,64})$`)

// RemoveImage removes a pushed image that no container uses. A name selects all its versions, and an ID of at least 12
// digits selects one version.
func (s *Service) RemoveImage(ctx context.Context, a auth.Actor, project, nameOrID string) error {
	if err := a.CheckIn(s.store, project, auth.ManageImages); err != nil {
		return err
	}
	all, err := s.Images(a, project)
	if err != nil {
		return err
	}
	c := &state.ImageRemoved{Project: project, At: timeline.Now()}
	all = slices.DeleteFunc(all, func(i Image) bool {
		id := imageID.FindStringSubmatch(nameOrID)
		return !i.HasName(nameOrID) && (id == nil || !strings.HasPrefix(i.Config.Digest, "sha256:"+id[1]))
	})
	at := slices.IndexFunc(all, func(i Image) bool { return i.Pushed })
	switch {
	case len(all) == 0:
		return fault.New(fault.NotFound, "There is no such image in this project.")
	case at < 0:
		return fault.New(fault.Conflict,
			"This image was archived automatically, and expires when it is no longer used.")
	case all[at].HasName(nameOrID):
		c.Name = all[at].Name
	default:
		c.Manifest = all[at].Manifest.Digest
	}
	e := timeline.NewEvent(a, timeline.AppContainers, project, "image_remove", "remove the image {image}",
		imageObject(all[at].Name))
	e.Extra = map[string]string{"image_id": all[at].Config.Digest}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c, e)
	return err
}

func imageObject(name string) state.EventObject {
	name = state.ShortImage(name)
	return state.EventObject{Label: "image", Name: name, Model: "Image", ID: name}
}
