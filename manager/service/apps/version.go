package apps

import (
	"maps"
	"slices"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// frozenRights are those that nobody has over a published version.
var frozenRights = []auth.Right{auth.EditContainer, auth.DeleteContainer, auth.PublishVersion}

// checkVersion refuses a right that the actor has in the project, but not over a version.
func checkVersion(w *state.Workload, right auth.Right) error {
	switch v := w.PublishedVersion(); {
	case v == nil:
		return nil
	case slices.Contains(frozenRights, right):
		return state.ErrFrozen
	case v.Withdrawn && right != auth.ViewContainer && right != auth.ViewLogs:
		return errNoContainer
	}
	return nil
}

// keepVersionRights drops the rights that checkVersion refuses.
func (v *ContainerView) keepVersionRights() {
	if v.Container.Version != nil {
		v.Rights = maps.Clone(v.Rights)
		for right, has := range v.Rights {
			v.Rights[right] = has && checkVersion(&v.Workload, right) == nil
		}
	}
}
