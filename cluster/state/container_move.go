package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// ContainerMoved moves a stopped container to another project. It keeps its ID, settings, revisions, log and thumbnail.
// Whatever belongs to the former project stays there: volumes, small files and images. Share links are revoked, because
// the new project has not approved them. Applied, it returns the Container.
type ContainerMoved struct {
	Container string
	// From is the project in which the user was authorized.
	From, To string
	// Arrival is the event for the new project's timeline.
	Arrival Event
	User    string // user name, for the log
	Time    time.Time
}

func (c *ContainerMoved) apply(tx *Tx) (any, error) {
	cont, ok, err := tx.Container(c.Container)
	if err != nil || !ok || cont.Project != c.From {
		return nil, orNotFound(err, "This app does not exist.")
	}
	if err := tx.CheckRemovable(&cont); err != nil {
		return nil, err
	}
	if cont.Status.Active() || cont.Status.Pending() {
		return nil, fault.New(fault.Conflict, "Stop the app before you move it.")
	}
	if err := cont.checkMove(tx, c.To); err != nil {
		return nil, err
	}
	if err := cont.copyCode(tx, c.To); err != nil {
		return nil, err
	}
	// The Docker container has the former project's labels and network.
	if err := cont.scaler().leave(tx, c.User, c.Time); err != nil {
		return nil, err
	}
	if tx.count(bucketPools, key(cont.ID, ""), 1) > 0 {
		return nil, fault.New(fault.Conflict,
			"The app still has instances. Stop it, wait until they are removed, and try again.")
	}
	if err := cont.leaveDrafts(tx, c.To); err != nil {
		return nil, err
	}
	cont.Project, cont.Template = c.To, ""
	if err := cont.forgetImages(tx, c.From); err != nil {
		return nil, err
	}
	if err := cont.scaler().enter(tx); err != nil {
		return nil, err
	}
	line := LogEntry{Time: c.Time, Level: Info, User: c.User, Process: ProcessObject, Text: "Moved to another project"}
	err = errors.Join(tx.delete(bucketTitles, key(c.From, cont.Spec.Title)),
		tx.putRaw(bucketTitles, key(c.To, cont.Spec.Title), []byte(cont.ID)), tx.removeLinks(cont.ID),
		tx.forgetBlocked(c.From, cont.ID), cont.dropFormerWatchers(tx),
		tx.clear(bucketAccesses, key(cont.ID, "")), cont.log(tx, line), cont.save(tx), tx.record(c.Arrival))
	return cont, err
}

// checkMove rejects a project in which the container could not start, or would share another app's data.
func (c *Container) checkMove(tx *Tx, to string) error {
	project, ok, err := tx.Project(to)
	switch {
	case err != nil || !ok || project.Type != TypeProject:
		return orElse(err, fault.Field("project", "Select a project."))
	case to == c.Project:
		return fault.New(fault.Conflict, "The app is already in this project.")
	case project.Deleting:
		return fault.New(fault.Conflict, "The project is being deleted.")
	case tx.raw(bucketTitles, key(to, c.Spec.Title)) != nil:
		return fault.New(fault.Conflict, msg.New("%s already has an app with this title. Rename one of them.",
			project.Title))
	}
	_, pushedHere, errHere := tx.PushedImage(c.Project, c.Spec.Image())
	_, pushedThere, errThere := tx.PushedImage(to, c.Spec.Image())
	neighbors, err := tx.ContainersOf(to)
	if err := errors.Join(err, errHere, errThere); err != nil {
		return err
	}
	if pushedHere && !pushedThere {
		return fault.New(fault.Conflict, msg.New("The image %s was uploaded to the current project. Push it to %s first.",
			c.Spec.Image(), project.Title))
	}
	if pushedThere && tx.ForbidsPushedImages() {
		return fault.New(fault.Conflict, msg.New("In %s, the name %s refers to a pushed image, which this site does "+
			"not allow. Remove that image first, or ask an administrator to allow pushed images.", project.Title,
			c.Spec.Image()))
	}
	for _, other := range neighbors {
		for _, v := range c.Spec.Volumes {
			if slices.ContainsFunc(other.Spec.Volumes, func(o spec.VolumeMount) bool { return o.Name == v.Name }) {
				return fault.New(fault.Conflict, msg.New("%s in %s also has a volume named %s, so both would share "+
					"its files. Rename the volume first.", other.Spec.Title, project.Title, v.Name))
			}
		}
	}
	return errors.Join(tx.CheckData(to, &c.Spec), tx.Volumes().CheckMounts(to, c.Spec.Volumes, ""))
}

// forgetImages drops all image digests, through which another project could run and archive a private image.
// Of the dependencies, only built environments remain, because they are not tied to an image.
func (c *Container) forgetImages(tx *Tx, from string) error {
	c.Status.Used, c.Status.Pinned = UsedImage{}, UsedImage{}
	revisions, err := tx.RevisionsOf(c)
	for i := 0; i < len(revisions) && err == nil; i++ {
		r := &revisions[i]
		r.Resolved = UsedImage{}
		if r.Dependencies, err = tx.copyEnvironment(from, c.Project, r.Dependencies); err == nil {
			err = r.save(tx, c.ID)
		}
	}
	return err
}
