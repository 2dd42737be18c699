package apps

import (
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// PageView says which parts, links and actions the pages of a container or an instance have, so that pages need not
// know the instance modes. It grants nothing: each service method authorizes its request.
type PageView struct {
	// Parent is the ID of the container under which an instance is listed and shared. It is empty for a container.
	Parent string
	// Version is the published version that the pages present, or nil.
	Version *state.Version
	// ShowsDocker means that there is a single Docker container to describe. Otherwise, pages count the instances.
	ShowsDocker bool
	// ShowsHistory means that the user may compare the revisions, which a published version has, too.
	ShowsHistory bool
	// ShowsInternals means that the pages present the settings, the image, the host and the resource usage. Guests, who
	// can only open the app, have no use for them.
	ShowsInternals bool
	// ShowsPackages means that the Code tab has a page with the installed packages.
	ShowsPackages bool
	// StatisticsTab has the visits to an app or a published version.
	StatisticsTab bool

	LogsTab, CodeTab, InstancesTab, VolumesTab, RevisionsTab, VersionsTab bool

	CanShare, CanCopy, CanMakeTemplate, CanMove, CanWithdraw bool
	// CanEdit means that the user may change the settings or deploy code.
	CanEdit bool
	// LinksOwnInstance means that the user can manage a per-user instance of the app.
	LinksOwnInstance bool
}

// Page returns the layout of the view's pages for its actor.
func (v *ContainerView) Page() PageView {
	settings, may := v.Spec(), v.Rights
	whole, frozen := !v.InPool(), v.Container.Version != nil
	inspects := whole && may[auth.ViewLogs]
	mounts := len(settings.Volumes)+len(settings.DataMounts) > 0
	p := PageView{
		Version:      v.PublishedVersion(),
		ShowsDocker:  !v.IsPool(),
		ShowsHistory: inspects,

		ShowsInternals: may[auth.ViewLogs],
		ShowsPackages:  inspects && !frozen && settings.Installs(),
		StatisticsTab:  inspects,

		LogsTab:      may[auth.ViewLogs],
		CodeTab:      inspects && settings.IsRuntime(),
		InstancesTab: inspects,
		VolumesTab:   !frozen && (mounts && may[auth.ViewLogs] || may[auth.EditContainer]),
		RevisionsTab: inspects && !frozen,
		VersionsTab:  whole && !frozen,

		CanShare:         may[auth.ProxyContainer],
		CanCopy:          !frozen && may[auth.CreateContainer],
		CanMakeTemplate:  !frozen && may[auth.CreateTemplate],
		CanMove:          whole && may[auth.DeleteContainer],
		CanWithdraw:      frozen && may[auth.WithdrawVersion],
		CanEdit:          whole && !frozen && may[auth.EditContainer],
		LinksOwnInstance: may[auth.ProxyContainer] && settings.Instances == spec.PerUser,
	}
	if !whole {
		p.Parent = v.Container.ID
	}
	return p
}

// Scaling describes how users are assigned to instances.
func (v *ContainerView) Scaling() msg.Text {
	switch s := v.Spec(); {
	case s.Replicated() && s.Replicas == 1:
		return "One replica. An update starts a new instance before it stops the old one."
	case s.Replicated():
		return msg.New("Users are distributed across %d replicas.", s.Replicas)
	case s.Instances == spec.Seats:
		return msg.New("Up to %d users share an instance. A new one starts when all are full.", s.Seats)
	case s.Instances == spec.PerUser:
		return "Each user gets a separate instance."
	}
	return "All users share one instance."
}

// Location is the name of the Docker host or, for a pool, the number of running instances.
func (v *ContainerView) Location() msg.Text {
	if v.IsPool() {
		return msg.Plural(v.Running, "%d instance", "%d instances")
	}
	return msg.Verbatim(v.NodeName)
}
