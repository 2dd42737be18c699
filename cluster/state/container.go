package state

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
)

var (
	bucketContainers = bucket("containers") // container id → Container
	bucketTitles     = bucket("titles")     // project id, title → container id
)

// Container is one app of a project: what people entered, what they want of it, and what it was last known to be.
type Container struct {
	ID      string
	Project string
	// Spec is flattened in the encoding, so that records from before it was a type of its own read the same. Its title
	// is unique in the project.
	spec.Spec
	// Secrets has the sealed JSON values of SecretKeys.
	Secrets map[string][]byte
	// Template is the id of the template that the definition came from; empty for none. The template may be gone.
	Template string
	// Picture stands for the very picture that the app has; empty for none.
	Picture    string `cbor:",omitempty"`
	CreatedAt  time.Time
	ModifiedAt time.Time // when people last changed the definition

	// Of is the container of an instance, and Visitor the id of the user whose own it is; empty for what people see as a
	// container. See Tx.Instance.
	Of, Visitor string `cbor:",omitempty"`
	// Values are those of the parameters that the instance was started with.
	Values map[string]string `cbor:",omitempty"`
	// Round grows when all instances are to be replaced. An instance has that of the definition that it was made from.
	Round uint64 `cbor:",omitempty"`
	// Made counts the instances that were made without a visitor's wish, for their ids.
	Made uint64 `cbor:",omitempty"`
	// LeavingSince is since when an instance gets no new visitors, and ClosedSince since when nobody's requests go there;
	// zero for neither.
	LeavingSince time.Time `cbor:",omitzero"`
	ClosedSince  time.Time `cbor:",omitzero"`

	// What should be. Generation grows with every action.
	Generation uint64
	Action     Action
	ActionUser string // user name
	ActionAt   time.Time
	// ActionEvent is the timeline's event of the action, while it is under way; empty for none.
	ActionEvent string
	// DoneEvent is the event of the last action once that is over, which may yet turn out to have failed; empty for
	// none.
	DoneEvent string `cbor:",omitempty"`
	Node      string // where it is placed; empty before the first start
	// Placement grows with each decision for a node. What a node has of an older one isn't the container any more.
	Placement uint64
	// Retries is how often Kiosc has repeated the last action by itself, because the container wasn't or didn't stay
	// what it should be.
	Retries int
	// GivenUp is the generation that was the last retry without avail; 0 for none.
	GivenUp uint64
	// Used is the image of the last start that went well. Repeated starts, and those on another Docker host, use just
	// that, unless NewImage says that the next one takes what the name stands for by then.
	Used     UsedImage `cbor:",omitzero"`
	NewImage bool      `cbor:",omitempty"`

	// What was last reported by the node.
	DoneGeneration uint64 // the last generation that was carried out or failed
	ReportSeq      uint64 // number of the last report of this generation and placement
	State          State
	StatusAt       time.Time // when State last changed; zero before the first report
	DockerID       string
	ImageID        string
	IP             string
	HostPort       int
	ExitCode       int
	// Reason says in a sentence why the container has failed, or has ended without anybody's wish; empty for neither.
	Reason string `cbor:",omitempty"`
	// RunningSince is when the process began that runs or is paused; zero for none, and where it began before that was
	// kept.
	RunningSince time.Time
	// Silent says that the container runs and doesn't answer at its heartbeat URL.
	Silent bool
	// SilentSince is since when; zero where it answers.
	SilentSince time.Time `cbor:",omitzero"`
}

// ContainerCreated adds a container. Applied, it returns the Container.
type ContainerCreated struct {
	Container Container
	User      string // user name, for the log
	Via       string
}

func (c *ContainerCreated) needs() FeatureLevel { return c.Container.Spec.Level() }

func (c *ContainerCreated) apply(tx *Tx) (any, error) {
	cont := c.Container
	if err := cont.Validate(tx.FeatureLevel()); err != nil {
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
	if err := tx.CheckData(cont.Project, &cont.Spec); err != nil {
		return nil, err
	}
	if err := cont.titleTaken(tx); err != nil {
		return nil, err
	}
	if err := tx.putRaw(bucketTitles, key(cont.Project, cont.Title), []byte(cont.ID)); err != nil {
		return nil, err
	}
	cont.State = Initial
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
	return cont, errors.Join(cont.keepDefinition(tx, nil, c.User, c.Via), cont.save(tx))
}

// titleTaken refuses a title that another container of the project has.
func (c *Container) titleTaken(tx *Tx) error {
	if id := tx.raw(bucketTitles, key(c.Project, c.Title)); id == nil || string(id) == c.ID {
		return nil
	}
	return &fault.Error{Code: fault.Invalid, Message: "A container with this title already exists in this project.",
		Fields: map[string][]string{"title": {"Container with this Project and Title already exists."}}}
}

// ContainerUpdated gives a container a new definition. One that runs, is paused, or is on its way there, is restarted
// if the definition changes more than spec.Field.Live allows; before feature level 3 always. Applied, it returns the
// Container.
type ContainerUpdated struct {
	Container string
	Spec      spec.Spec
	// Secrets has the sealed values of Spec.SecretKeys.
	Secrets map[string][]byte
	// Template is the one that the definition came from; empty for none.
	Template string
	// Seen is Container.ModifiedAt as the user saw it: an update that is based on an older definition is refused.
	Seen time.Time
	User string // user name, for the log
	Via  string
	Time time.Time
}

func (c *ContainerUpdated) needs() FeatureLevel { return c.Spec.Level() }

func (c *ContainerUpdated) apply(tx *Tx) (any, error) {
	cont, ok, err := tx.Container(c.Container)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such container.")
	}
	if err := c.Spec.Validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	if err := tx.checkSecrets(c.Secrets); err != nil {
		return nil, err
	}
	switch {
	case !cont.ModifiedAt.Equal(c.Seen):
		return nil, fault.New(fault.Conflict, "Somebody else has changed this container in the meantime. Look at it "+
			"as it is now, and make your changes again.")
	case cont.Pending() && cont.Action == Delete:
		return nil, fault.New(fault.Conflict, "This container is being deleted.")
	}
	before, restart := cont, cont.Active() && (tx.FeatureLevel() < 3 || c.needsRestart(&cont))
	cont.Spec, cont.Secrets, cont.Template = c.Spec, c.Secrets, c.Template
	if cont.ModifiedAt = c.Time; !c.Time.After(c.Seen) {
		cont.ModifiedAt = c.Seen.Add(1) // clocks differ between managers, and each definition has a time of its own
	}
	if before.Mode() != cont.Mode() {
		if before.Active() || before.Pending() {
			field := "instances"
			if before.Instances == cont.Instances {
				field = "replicas"
			}
			return nil, fault.Field(field, "Stop the container first. Then you can change for whom its instances are.")
		}
		cont.unplace() // what it had on a Docker host belongs to nobody now, and is removed there
	}
	if restart {
		if !cont.Pending() && tx.PendingCount() >= MaxPending {
			return nil, errTooManyPending
		}
		cont.goal(Restart, c.User, c.Time)
		cont.mayMoveImage(tx, false)
		if cont.Defines() {
			cont.NewImage = false
			cont.Round++
			if !cont.Replicated() {
				cont.DoneGeneration = cont.Generation
			}
		}
	}
	if restart || cont.Image() != before.Image() {
		if err := tx.CheckImage(&cont.Spec); err != nil {
			return nil, err
		}
	}
	if restart || !slices.Equal(cont.DataMounts, before.DataMounts) {
		if err := tx.CheckData(cont.Project, &cont.Spec); err != nil {
			return nil, err
		}
	}
	if err := cont.titleTaken(tx); err != nil {
		return nil, err
	}
	if err := tx.checkQuota(&before, &cont); err != nil {
		return nil, err
	}
	if err := c.store(tx, &before, &cont); err != nil {
		return nil, err
	}
	return cont, tx.reconcile(cont.ID, c.Time)
}

// needsRestart tells whether an app that runs as it was defined before can't go on with the new definition.
func (c *ContainerUpdated) needsRestart(before *Container) bool {
	return slices.ContainsFunc(c.Spec.Changed(&before.Spec), func(f spec.Field) bool { return !f.Live }) ||
		!maps.EqualFunc(c.Secrets, before.Secrets, bytes.Equal)
}

// store writes what the update has decided on.
func (c *ContainerUpdated) store(tx *Tx, before, cont *Container) error {
	lines := []LogEntry{{
		Time:    c.Time,
		Level:   Info,
		User:    c.User,
		Process: ProcessObject,
		Text:    withVia("Updated", c.Via),
	}}
	if cont.Generation != before.Generation {
		lines = append(lines, LogEntry{
			Time:    c.Time,
			Level:   Info,
			User:    c.User,
			Process: ProcessAction,
			Text:    withVia("Restart", c.Via),
		})
	}
	if cont.Pending() && !cont.Defines() {
		if err := tx.putRaw(bucketPending, []byte(cont.ID), []byte{}); err != nil {
			return err
		}
		tx.touch(TopicPending)
	}
	if cont.Defines() {
		if err := cont.updateInstances(tx, cont.Round != before.Round, c.User, c.Time); err != nil {
			return err
		}
	}
	if err := tx.delete(bucketTitles, key(before.Project, before.Title)); err != nil {
		return err
	}
	if err := tx.putRaw(bucketTitles, key(cont.Project, cont.Title), []byte(cont.ID)); err != nil {
		return err
	}
	return errors.Join(cont.log(tx, lines...), cont.keepDefinition(tx, before, c.User, c.Via), cont.save(tx))
}

// withVia is a log line's text with the way that the wish came by, if that is worth telling.
func withVia(text, via string) string {
	if via == "" {
		return text
	}
	return text + " " + via
}

func (c *Container) save(tx *Tx) error {
	tx.touch(TopicContainer(c.ID))
	tx.touch(TopicContainers)
	old, err := tx.stored(c.ID)
	if err != nil {
		return err
	}
	if err := errors.Join(index(tx, old, c), countUse(tx, old, c), c.settleVolumes(tx)); err != nil {
		return err
	}
	if c.Of != "" {
		tx.touch(TopicContainer(c.Of))
		own := *c
		own.Secrets = nil
		return tx.put(bucketInstances, []byte(c.ID), own)
	}
	return tx.put(bucketContainers, []byte(c.ID), c)
}

// remove deletes the container with its log.
func (c *Container) remove(tx *Tx) error {
	tx.touch(TopicContainer(c.ID))
	tx.touch(TopicContainers)
	tx.touch(TopicPending)
	old, err := tx.stored(c.ID)
	if err != nil {
		return err
	}
	if err := errors.Join(index(tx, old, nil), countUse(tx, old, nil)); err != nil {
		return err
	}
	if c.Of != "" {
		return c.removeInstance(tx)
	}
	if err := c.forgetVolumes(tx); err != nil {
		return err
	}
	for _, place := range [...]struct{ bucket, key []byte }{
		{bucketContainers, []byte(c.ID)}, {bucketPending, []byte(c.ID)}, {bucketTitles, key(c.Project, c.Title)},
	} {
		if err := tx.delete(place.bucket, place.key); err != nil {
			return err
		}
	}
	of := key(c.ID, "")
	if err := errors.Join(tx.dropQueue(c.ID, func(waiting) bool { return true }), tx.clear(bucketAccesses, of),
		tx.clear(bucketFavourites, of), tx.clear(bucketFailures, of), tx.clear(bucketDefinitions, of),
		tx.delete(bucketPictures, []byte(c.ID)), tx.removeLinks(c.ID), tx.delete(bucketBusy, []byte(c.ID)),
		tx.delete(bucketFailed, []byte(c.ID)), c.removeFormerInstances(tx),
		tx.removeLog(c.ID)); err != nil {
		return err
	}
	return tx.removeIfEmptied(c.Project)
}

// stored is the container's record as it stands; nil where there is none.
func (tx *Tx) stored(id string) (*Container, error) {
	c, ok, err := tx.Instance(id)
	if err != nil || !ok {
		return nil, err
	}
	return &c, nil
}

// Container returns a container by id.
func (tx *Tx) Container(id string) (c Container, ok bool, err error) {
	return get[Container](tx, bucketContainers, []byte(id))
}

// ContainersOf returns a project's containers, newest first.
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
