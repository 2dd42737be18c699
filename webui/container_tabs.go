package webui

import (
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/operations"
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

// appTabs returns the tabs of the app page. The tab at the path here is always among them.
func appTabs(page apps.PageView, id, here string) (tabs []appTab) {
	if here == packagesPath { // a page of the Code tab
		here = codePath
	}
	for _, tab := range []struct {
		label msg.Text
		path  string
		shown bool
	}{
		{"Overview", detailPath, true},
		{"Logs", logsPath, page.LogsTab},
		{"Code", codePath, page.CodeTab},
		{"Instances", instancesPath, page.InstancesTab},
		{"Volumes", appVolumesPath, page.VolumesTab},
		{"Revisions", revisionsPath, page.RevisionsTab},
		{"Published versions", versionsPath, page.VersionsTab},
		{"Statistics", statisticsPath, page.StatisticsTab},
		{"Settings", appSettingsPath, page.ShowsInternals},
	} {
		if tab.shown || tab.path == here {
			tabs = append(tabs, appTab{tab.label, tab.path + id, tab.path == here})
		}
	}
	return tabs
}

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
	// Redeploy makes "Deploy new code" the main action.
	Redeploy redeploy
	// Page selects the items of the header.
	Page apps.PageView
	// Watching means that the user is notified of the app's outages.
	Watching bool
	// Operations are the active ones.
	Operations []operationPart
	// Feed is the query of the event stream, and LogCursor where its log starts.
	Feed      string
	LogCursor uint64
}

// HasMenu reports whether the menu has any item.
func (f appFrame) HasMenu() bool {
	return len(f.Controls.Actions) > 0 || f.Controls.CanUpdate || f.Controls.CanDelete || f.Page.CanCopy ||
		f.Page.CanMakeTemplate || f.Page.LinksOwnInstance || f.Page.CanWithdraw
}

// appFrame returns the frame of the tab at path.
func (ui *UI) appFrame(v *request, view apps.ContainerView, path string) (f appFrame, err error) {
	f = appFrame{
		ID:      view.ID,
		App:     view.Container.ID,
		Name:    view.Spec().Title,
		Project: view.Project,
		Here:    path + view.ID,
		State:   ui.liveState(view),
		Primary: primaryAction(view),
		Page:    view.Page(),
		Feed:    "log=false",
	}
	if f.Trail, err = ui.versionTrail(v, &view); err != nil {
		return f, err
	}
	if f.Operations, err = ui.activeOperations(v.Actor, operations.Filter{Container: f.App}); err != nil {
		return f, err
	}
	f.Redeploy = redeployOf(view)
	if f.Watching, err = ui.svc.Apps.Watching(v.Actor, f.App); err != nil {
		return f, err
	}
	language := languageOf(v.Ctx)
	if f.Page.Parent != "" {
		f.Name = language.Text(instanceTitle(view))
		f.Trail = append(f.Trail, crumb{msg.Verbatim(view.Spec().Title), detailPath + f.App},
			crumb{"Instances", instancesPath + f.App})
	}
	title := f.Name + " (" + language.Text(view.AppStatus.Text()) + ")"
	f.Tabs = appTabs(f.Page, view.ID, path)
	for _, tab := range f.Tabs {
		if tab.Here && path != detailPath {
			title = language.Text(tab.Label) + " · " + title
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
