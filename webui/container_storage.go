package webui

import (
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

// discardQuestion is the confirmation for an action that discards files, or empty if none is needed.
func discardQuestion(view apps.ContainerView, action state.Action) msg.Text {
	var question msg.Text
	switch action {
	case state.Stop:
		question = msg.New("Stop %s?", view.Spec().Title)
	case state.Restart:
		question = msg.New("Restart %s?", view.Spec().Title)
	case state.UpdateImage:
		question = msg.New("Update the image of %s?", view.Spec().Title)
	default:
		return ""
	}
	warning := view.StorageWarning()
	if action == state.Stop {
		warning = msg.Join(" ", view.LinkWarning, warning)
	}
	if warning != "" {
		return msg.Join(" ", question, warning)
	}
	return ""
}

// storageNotice is shown permanently, because nobody is there to confirm an automatic stop.
func storageNotice(view apps.ContainerView) msg.Text {
	if warning := view.StorageWarning(); warning != "" {
		return msg.Join(" ", warning, "Idle apps stop automatically.")
	}
	return ""
}

// volumeOffer links to the update form with volumes for the image's VOLUME paths, if any are missing.
func volumeOffer(view apps.ContainerView) *option {
	missing := view.MissingVolumes()
	if len(missing) == 0 || !view.Page().CanEdit {
		return nil
	}
	return &option{
		Value: "/containers/update/" + view.ID + "?add_volumes=true",
		Label: msg.New("The image stores data in %s. Without a volume, it is discarded when the app stops or restarts.",
			strings.Join(missing, ", ")),
	}
}

// addOfferedVolumes fills in the form for the link of volumeOffer.
func addOfferedVolumes(v *request, p *specPage, view *apps.ContainerView) {
	if missing := view.MissingVolumes(); v.Query("add_volumes") != "" && len(missing) > 0 {
		view.Spec().AddVolumes(view.ID, missing)
		p.Filled = msg.New("Volumes for %s were added to the form. Existing files are not copied into them, so "+
			"download any that you need before you save.", strings.Join(missing, ", "))
	}
}
