package bundles

import (
	"fmt"
	"slices"
	"strconv"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// use is the newest revision of a container that has a bundle.
type use struct {
	container state.Container
	revision  uint64
}

func usesOf(tx *state.Tx, project, id string) (uses []use, err error) {
	containers, err := tx.ContainersOf(project)
	if err != nil {
		return nil, err
	}
	for _, c := range containers {
		revisions, err := tx.RevisionsOf(&c)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(revisions, func(r state.Revision) bool { return r.Bundle == id }); i >= 0 {
			uses = append(uses, use{c, revisions[i].Number})
		}
	}
	return uses, nil
}

// maxNamedApps bounds the objects of an event.
const maxNamedApps = 20

// downloadEvent names every app and version with this code, because a request names only the bundle.
func (s *Service) downloadEvent(a auth.Actor, project, id string) (e state.Event, exists bool, err error) {
	var uses []use
	err = s.store.View(func(tx *state.Tx) (err error) {
		if _, exists, err = tx.Bundle(project, id); err == nil && exists {
			uses, err = usesOf(tx, project, id)
		}
		return err
	})
	var objects []state.EventObject
	var names []string
	for i, u := range uses {
		names = append(names, fmt.Sprintf("%s (#%d)", u.container.Spec.Title, u.revision))
		if i < maxNamedApps {
			objects = append(objects, state.EventObject{
				Label: "container" + strconv.Itoa(i+1),
				Name:  u.container.Spec.Title,
				Model: "Container",
				ID:    u.container.ID,
			})
		}
	}
	description := msg.Text("download the code of an app")
	if len(uses) == 1 {
		objects[0].Label = "container"
		description = msg.New("download the code of {container}, revision %d", uses[0].revision)
	} else if len(uses) > 1 {
		description = msg.New("download the code that these revisions share: %s", timeline.ShortList(names))
	}
	e = timeline.NewEvent(a, timeline.AppContainers, project, "bundle_download", description, objects...)
	e.Extra = map[string]string{"bundle": id}
	return e, exists, err
}
