package webui

import (
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// The URL of a tab is its path and the ID of a container or an instance.
const (
	detailPath      = "/containers/detail/"
	logsPath        = "/containers/logs/"
	instancesPath   = "/containers/instances/"
	appVolumesPath  = "/containers/volumes/"
	revisionsPath   = "/containers/history/"
	appSettingsPath = "/containers/settings/"
)

// appTabs are the tabs of the app page, with the condition for showing each.
var appTabs = []struct {
	label msg.Text
	path  string
	shown func(*apps.ContainerView) bool
}{
	{"Overview", detailPath, func(*apps.ContainerView) bool { return true }},
	{"Logs", logsPath, func(c *apps.ContainerView) bool { return c.Rights[auth.ViewLogs] }},
	{"Code", codePath, hasCodeTab},
	{"Instances", instancesPath, func(c *apps.ContainerView) bool { return c.Rights[auth.ViewLogs] && !c.InPool() }},
	{"Volumes", appVolumesPath, func(c *apps.ContainerView) bool {
		return c.Container.Version == nil && (len(c.Spec().Volumes)+len(c.Spec().DataMounts) > 0 ||
			c.Rights[auth.EditContainer])
	}},
	{"Revisions", revisionsPath, func(c *apps.ContainerView) bool { return c.Rights[auth.ViewLogs] && isApp(c) }},
	{"Versions", versionsPath, isApp},
	{"Settings", appSettingsPath, func(*apps.ContainerView) bool { return true }},
}

// isApp reports whether a view is neither an instance nor a published version.
func isApp(c *apps.ContainerView) bool { return !c.InPool() && c.Container.Version == nil }

type appTab struct {
	Label msg.Text
	Href  string
	Here  bool
}

// appFrame is the header and the tabs of the app page.
type appFrame struct {
	frame
	// ID may be that of an instance. App is always the container's.
	ID, App, Name, Project string
	Trail                  []crumb
	Tabs                   []appTab
	// Here is the URL of the tab, to which an action returns.
	Here     string
	State    liveState
	Since    when
	Controls controls
	// Primary is the action that has a button. The others are in the menu.
	Primary state.Action
	// CanShare, CanCopy, CanMakeTemplate and CanMove select items of the header. Own links to the user's instance.
	CanShare, CanCopy, CanMakeTemplate, CanMove, Own bool
	// CanWithdraw is set only for a published version.
	CanWithdraw bool
	// Feed is the query of the event stream, and LogCursor where its log starts.
	Feed      string
	LogCursor uint64
}

// HasMenu reports whether the menu has any item.
func (f appFrame) HasMenu() bool {
	return len(f.Controls.Actions) > 0 || f.Controls.CanUpdate || f.Controls.CanDelete || f.CanCopy ||
		f.CanMakeTemplate || f.Own || f.CanWithdraw
}

// appFrame returns the frame of the tab at path.
func (ui *UI) appFrame(v *request, view apps.ContainerView, path string) (f appFrame, err error) {
	f = appFrame{
		ID:              view.ID,
		App:             view.Container.ID,
		Name:            view.Spec().Title,
		Project:         view.Project,
		Here:            path + view.ID,
		State:           ui.liveState(view),
		Primary:         primaryAction(view),
		CanShare:        view.Rights[auth.ProxyContainer],
		CanCopy:         view.Rights[auth.CreateContainer],
		CanMakeTemplate: view.Rights[auth.CreateTemplate],
		CanMove:         view.Rights[auth.DeleteContainer] && !view.InPool(),
		Own:             view.Rights[auth.ProxyContainer] && view.Spec().Instances == spec.PerUser,
		Feed:            "log=false",
	}
	if view.Container.Version != nil {
		f.CanCopy, f.CanMakeTemplate, f.CanWithdraw = false, false, view.Rights[auth.WithdrawVersion]
	}
	if f.Trail, err = ui.versionTrail(v, &view); err != nil {
		return f, err
	}
	language := languageOf(v.Ctx)
	if view.InPool() {
		f.Name = language.Text(instanceTitle(view))
		f.Trail = append(f.Trail, crumb{msg.Verbatim(view.Spec().Title), detailPath + f.App},
			crumb{"Instances", instancesPath + f.App})
	}
	title := f.Name + " (" + language.Text(stateText(view)) + ")"
	for _, tab := range appTabs {
		if tab.path == path || tab.shown(&view) {
			f.Tabs = append(f.Tabs, appTab{tab.label, tab.path + view.ID, tab.path == path})
		}
		if tab.path == path && path != detailPath {
			title = language.Text(tab.label) + " · " + title
		}
	}
	f.frame = ui.frameAbout(v, title)
	f.Controls, f.Since = controlsOf(view, f.CSRF), ui.date(f.State.since)
	return f, nil
}

// primaryAction is the action that fits the state, or empty if the user has none.
func primaryAction(view apps.ContainerView) state.Action {
	for _, action := range []state.Action{state.Unpause, state.Start, state.Stop} {
		if view.Allowed[action] && view.Rights[auth.RightFor(action)] {
			return action
		}
	}
	return ""
}
