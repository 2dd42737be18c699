package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

var bucketTitles = bucket("titles") // Container.titleKey → container id

// Container is an app of a project: its identity, its current revision and its desired state. No Docker host has a
// container. It runs as one primary instance, or as a pool of replicas, per-user instances or instances with seats.
type Container struct {
	ID, Project string
	// Revision is the number of the current revision, or 0 below feature level 6.
	Revision uint64
	// Spec is loaded from the revision. Its title is unique in the project.
	Spec spec.Spec `cbor:"-"`
	// Secrets has the sealed JSON values of SecretKeys, and the password for RegistrySecret. They are stored only here
	// and in Deployment.Previous, so that key rotation finds all.
	Secrets map[string][]byte `cbor:",omitempty"`
	// Template is the ID of the template that the settings came from, if any. It may have been deleted.
	Template string `cbor:",omitempty"`
	// Picture is a hash of the thumbnail, if there is one.
	Picture string `cbor:",omitempty"`
	// FormerTitles are the most recent earlier titles, oldest first.
	FormerTitles []string `cbor:",omitempty"`
	// PublishName is the name by which publishing clients find the container, if one has created it.
	PublishName string `cbor:",omitempty"`
	CreatedAt   time.Time
	ModifiedAt  time.Time // when a user last saved the settings

	// Status summarizes the pool, or is loaded from the primary instance.
	Status Status `cbor:",omitzero"`
	// Primary is the only instance of a container without a pool. It has the container's ID.
	Primary *Instance `cbor:"-"`

	// Round increases when all instances of the pool are to be replaced.
	Round uint64 `cbor:",omitempty"`
	// Made counts the automatically created instances, whose IDs derive from it.
	Made uint64 `cbor:",omitempty"`
	// LastPlacement is that of a former primary instance. Agents reject lower placements for the same ID.
	LastPlacement uint64 `cbor:",omitempty"`
	// Version is set if the container is a published version.
	Version *Version `cbor:",omitempty"`
	// ImageVolumes come from the last start.
	ImageVolumes ImageVolumes `cbor:",omitzero"`
	// Deployment is the latest one, if its Number is not 0.
	Deployment Deployment `cbor:",omitzero"`
	// StandIn is the ID of the instance that serves while the primary one changes to a deployed revision.
	StandIn string `cbor:",omitempty"`
}

// ContainerCreated adds a container. Applied, it returns the Container.
type ContainerCreated struct {
	Container FlatContainer
	User      string // user name, for the log
	Via       string
	// Deploy starts the container as its first Deployment.
	Deploy bool `cbor:",omitempty"`
	// DraftOf is the ID of the user whose DeploymentDraft has reserved the container's ID, if any.
	DraftOf string `cbor:",omitempty"`
	// Message is as in Revision.
	Message string `cbor:",omitempty"`
}

func (c *ContainerCreated) needs() FeatureLevel {
	if c.DraftOf != "" || c.Message != "" {
		return max(Level7, c.Container.Spec.Level())
	}
	if c.Deploy {
		return max(ReleaseA3110a68, c.Container.Spec.Level())
	}
	return c.Container.Spec.Level()
}

func (c *ContainerCreated) apply(tx *Tx) (any, error) {
	cont := c.Container.container()
	if err := cont.Spec.Validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	if err := tx.checkSecrets(cont.Secrets); err != nil {
		return nil, err
	}
	project, ok, err := tx.Project(cont.Project)
	if err != nil || !ok || project.Type != TypeProject {
		return nil, orNotFound(err, "There is no such project.")
	}
	if project.Deleting {
		return nil, fault.New(fault.Conflict, "The project is being deleted.")
	}
	if err := tx.CheckImage(&cont.Spec); err != nil {
		return nil, err
	}
	if err := tx.CheckPushedImage(cont.Project, &cont.Spec, new(Status)); err != nil {
		return nil, err
	}
	if err := tx.CheckData(cont.Project, &cont.Spec); err != nil {
		return nil, err
	}
	if err := tx.checkBundle(cont.Project, &cont.Spec); err != nil {
		return nil, err
	}
	if err := cont.titleTaken(tx); err != nil {
		return nil, err
	}
	if c.DraftOf != "" && tx.FeatureLevel() >= Level7 {
		if err := cont.claimDraft(tx, c.DraftOf); err != nil {
			return nil, err
		}
	}
	err = cont.log(tx, LogEntry{
		Time:    cont.CreatedAt,
		Level:   Info,
		User:    c.User,
		Process: ProcessObject,
		Text:    withVia("Created", c.Via),
	})
	if err != nil {
		return nil, err
	}
	first := Revision{User: c.User, Via: c.Via, Time: cont.ModifiedAt, Message: c.Message}
	err = errors.Join(cont.addRevision(tx, first), cont.insert(tx), cont.watchByDefault(tx, c.User))
	if err == nil && c.Deploy && tx.FeatureLevel() >= ReleaseA3110a68 {
		cont.Deployment = Deployment{Number: 1, User: c.User, At: cont.CreatedAt}
		err = cont.beginTrial(tx, &cont.Spec, c.User, cont.CreatedAt)
	}
	return cont, err
}

// The messages of a duplicate title. The error's field has the text of the original Kiosc's REST API.
const (
	AppTitleTaken      msg.Text = "An app with this title already exists in this project."
	TemplateTitleTaken msg.Text = "A template with this title already exists."
)

// titleTaken refuses a title that another container of the project has.
func (c *Container) titleTaken(tx *Tx) error {
	if id := tx.raw(bucketTitles, key(c.Project, c.Spec.Title)); id == nil || string(id) == c.ID {
		return nil
	}
	return &fault.Error{Code: fault.Invalid, Message: AppTitleTaken,
		Fields: fault.Fields{"title": {"Container with this Project and Title already exists."}}}
}

// insert stores a new container.
func (c *Container) insert(tx *Tx) error {
	c.Status.State, c.Status.Generation = Initial, 0
	return errors.Join(tx.putRaw(bucketTitles, c.titleKey(), []byte(c.ID)), c.scaler().enter(tx), c.save(tx))
}

// save stores the container with its primary instance.
func (c *Container) save(tx *Tx) error {
	tx.touch(TopicContainer(c.ID))
	tx.touch(TopicContainers)
	tx.touchContents(c.Project)
	if in := c.Primary; in != nil {
		if err := in.save(tx); err != nil {
			return err
		}
		c.Status = in.Status
	}
	return errors.Join(c.indexDeployment(tx), tx.layout().putContainer(c))
}

// remove deletes the container and everything that belongs to it.
func (c *Container) remove(tx *Tx) error {
	tx.touch(TopicContainer(c.ID))
	tx.touch(TopicContainers)
	tx.touch(TopicPending)
	id, of := []byte(c.ID), key(c.ID, "")
	if err := errors.Join(c.forgetVolumes(tx), tx.deleteInstance(c.ID), tx.delete(tx.layout().containers(), id),
		tx.delete(bucketTitles, c.titleKey()), c.removeFormerInstances(tx), c.removeStatistics(tx),
		c.releaseVersions(tx),
		tx.dropQueue(c.ID, func(waiting) bool { return true }), tx.clear(bucketAccesses, of),
		tx.clear(bucketFavourites, of), tx.clear(bucketFailures, of), tx.clear(bucketRevisions, of),
		tx.delete(bucketPictures, id), tx.removeLinks(c.ID), tx.delete(bucketBusy, id), tx.delete(bucketFailed, id),
		tx.delete(bucketDeployments, id), tx.delete(bucketLeaving, id), tx.forgetBlocked(c.Project, c.ID),
		tx.delete(bucketVersionChecks, id), tx.clear(bucketDrafts, key(c.Project, c.ID, "")),
		tx.clear(bucketWatchers, of), tx.delete(bucketOutages, id), tx.removeLog(c.ID)); err != nil {
		return err
	}
	return tx.removeIfEmptied(c.Project)
}

// Container returns a container by ID.
func (tx *Tx) Container(id string) (c Container, ok bool, err error) {
	return tx.layout().container(id)
}

// ContainersOf returns a project's containers, including published versions, newest first.
func (tx *Tx) ContainersOf(project string) ([]Container, error) {
	var list []Container
	prefix := append([]byte(project), 0)
	for _, id := range tx.all(bucketTitles, prefix) {
		cont, ok, err := tx.Container(string(id))
		if err != nil {
			return nil, err
		}
		if ok {
			list = append(list, cont)
		}
	}
	slices.SortStableFunc(list, func(a, b Container) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return list, nil
}

// EachContainer calls f for every container, ordered by ID, until f returns false.
func (tx *Tx) EachContainer(f func(Container) bool) error {
	for id := range tx.all(tx.layout().containers(), nil) {
		if c, _, err := tx.Container(string(id)); err != nil || !f(c) {
			return err
		}
	}
	return nil
}

// CountContainers counts the containers by state, except sleeping versions. It reads all of them.
func (tx *Tx) CountContainers() (map[State]int, error) {
	count := make(map[State]int)
	return count, tx.EachContainer(func(c Container) bool {
		if !c.Asleep() {
			count[c.Status.State]++
		}
		return true
	})
}
