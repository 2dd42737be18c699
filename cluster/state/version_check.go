package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

var bucketVersionChecks = bucket("version_checks") // container id → VersionCheck

// CheckResult is the outcome of a version's scheduled check.
type CheckResult string

// The results. CheckSkipped says nothing about the version: the site could not run it, or someone interrupted it.
const (
	CheckPassed  CheckResult = "passed"
	CheckFailed  CheckResult = "failed"
	CheckSkipped CheckResult = "skipped"
)

// The notifications of the scheduled check.
const (
	NoticeVersionDown      NoticeKind = "version_down"
	NoticeVersionRecovered NoticeKind = "version_recovered"
)

// VersionCheck is the last scheduled check of a published version. At is zero before the first one.
type VersionCheck struct {
	At     time.Time   `cbor:",omitzero"`
	Result CheckResult `cbor:",omitempty"`
	// Reason explains a check that failed or was skipped; see msg.Stored.
	Reason    string   `cbor:",omitempty"`
	ReasonMsg msg.Text `cbor:",omitempty" json:"-"`
	// FailingSince is the first failed check since the last one that passed.
	FailingSince time.Time `cbor:",omitzero"`
	// Trial is set while the version runs only for a check.
	Trial Trial `cbor:",omitzero"`
}

// Trial is a start for a check. It is stored, so that the next leader can undo it.
type Trial struct {
	// Workload is the ID of the container, or of the instance that was created for the check.
	Workload   string
	Generation uint64
	Since      time.Time
}

// MaxTrial is longer than any check. An older trial was abandoned by a former leader.
const MaxTrial = 30 * time.Minute

const (
	// CheckUser is the name by which apps know the check. No link has such a label.
	CheckUser = linkUser + "(scheduled check)"
	// checkVisitor is the user of a check's per-user instance. Like a link's visitor, it has no role.
	checkVisitor = linkVisitor + "check"
	viaCheck     = "[Scheduled check]"
	// MaxCheckReason limits VersionCheck.Reason, in bytes.
	MaxCheckReason = 1024
)

// VersionCheck returns the last check of a version, or the zero value.
func (tx *Tx) VersionCheck(container string) (VersionCheck, error) {
	check, _, err := get[VersionCheck](tx, bucketVersionChecks, []byte(container))
	return check, err
}

// AbandonedTrials returns the versions whose check should have ended long ago.
func (tx *Tx) AbandonedTrials(at time.Time) (ids []string, err error) {
	err = each(tx, bucketVersionChecks, nil, func(id []byte, check VersionCheck) bool {
		if check.Trial.Workload != "" && at.Sub(check.Trial.Since).Abs() > MaxTrial {
			ids = append(ids, string(id))
		}
		return true
	})
	return ids, err
}

func (tx *Tx) putVersionCheck(container string, check VersionCheck) error {
	tx.touch(TopicContainer(container))
	return tx.put(bucketVersionChecks, []byte(container), check)
}

// Unstartable returns the error with which the site's rules refuse every start of a container, regardless of quotas.
func (tx *Tx) Unstartable(c *Container) error {
	return tx.checkStart(c.ID, c.Project, &c.Spec, &c.Status, "")
}

// VersionCheckStarted starts a sleeping version for its check. It leaves one that runs, or is starting, as it is.
// Applied, it returns the Trial, which is the zero value in that case.
type VersionCheckStarted struct {
	Container string
	// Instance and Values are for the new instance of a version whose instances start on demand.
	Instance string
	Values   map[string]string `cbor:",omitempty"`
	At       time.Time
}

var errCheckBusy = fault.New(fault.Conflict, "Another action was in progress.")

func (c *VersionCheckStarted) apply(tx *Tx) (any, error) {
	of, ok, err := tx.Container(c.Container)
	if err != nil || !ok || !of.Published() {
		return nil, orNotFound(err, "There is no such published version.")
	}
	check, err := tx.VersionCheck(of.ID)
	if err != nil || check.Trial.Workload != "" {
		return nil, orElse(err, errCheckBusy)
	}
	start := c.startContainer
	if of.Spec.OnDemand() {
		start = c.startInstance
	}
	if check.Trial, err = start(tx, &of); err != nil || check.Trial.Workload == "" {
		return Trial{}, err
	}
	return check.Trial, tx.putVersionCheck(of.ID, check)
}

func (c *VersionCheckStarted) startContainer(tx *Tx, of *Container) (Trial, error) {
	w := of.Workload()
	if w.Status().Active() {
		return Trial{}, nil
	}
	if !tx.allowed(&w, Start) {
		return Trial{}, errCheckBusy
	}
	err := (&ActionRequested{Action: Start, Via: viaCheck, Time: c.At}).begin(tx, &w)
	return Trial{Workload: of.ID, Generation: w.Status().Generation, Since: c.At}, err
}

// startInstance neither takes a seat nor opens the container, which would start its minimum of instances.
func (c *VersionCheckStarted) startInstance(tx *Tx, of *Container) (Trial, error) {
	pool, err := tx.PoolOf(of.ID)
	if err != nil || slices.ContainsFunc(pool,
		func(in Instance) bool { return in.Status.Active() && in.Status.State != Paused }) {
		return Trial{}, err
	}
	if len(pool) >= of.Spec.InstanceLimit() {
		return Trial{}, ErrNoPlace
	}
	if _, taken, err := tx.Workload(c.Instance); err != nil || taken || c.Instance == "" {
		return Trial{}, orElse(err, fault.New(fault.Invalid, "The instance needs a new ID."))
	}
	if err := of.Spec.CheckValues(c.Values); err != nil {
		return Trial{}, err
	}
	in := of.newInstance(tx, c.Instance, "", c.At)
	if in.Values = c.Values; of.Spec.Instances == spec.PerUser {
		in.Visitor = checkVisitor
	}
	err = in.startInPool(tx, "", viaCheck, c.At)
	return Trial{Workload: in.ID, Generation: in.Status.Generation, Since: c.At}, err
}

// VersionRequested tells a check that a user is waiting for the version that it has started, so that it keeps running.
type VersionRequested struct {
	Container string
}

func (c *VersionRequested) apply(tx *Tx) (any, error) {
	check, err := tx.VersionCheck(c.Container)
	if err != nil || check.Trial.Workload != c.Container || c.Container == "" {
		return nil, err
	}
	check.Trial = Trial{}
	return nil, tx.putVersionCheck(c.Container, check)
}

// VersionCheckEnded records a check's result, and stops what it has started unless someone uses that. The project's
// owner and the publisher are notified of the first failure, and of the recovery.
type VersionCheckEnded struct {
	Container string
	Result    CheckResult
	Reason    string
	ReasonMsg msg.Text `cbor:",omitempty" json:"-"`
	// Connected reports users' connections, which the state learns of only later.
	Connected bool `cbor:",omitempty"`
	At        time.Time
}

// CheckInterrupted ends a check that a former leader has started.
func CheckInterrupted(container string, at time.Time) *VersionCheckEnded {
	reason := msg.Text("The check was interrupted by a restart of the manager or a change of leader.")
	return &VersionCheckEnded{Container: container, Result: CheckSkipped, Reason: reason.String(), ReasonMsg: reason,
		At: at}
}

func (c *VersionCheckEnded) apply(tx *Tx) (any, error) {
	if !slices.Contains([]CheckResult{CheckPassed, CheckFailed, CheckSkipped}, c.Result) ||
		len(c.Reason) > MaxCheckReason {
		return nil, fault.New(fault.Invalid, "The result of the check is invalid.")
	}
	of, ok, err := tx.Container(c.Container)
	if err != nil || !ok || !of.Published() {
		return nil, err
	}
	last, err := tx.VersionCheck(of.ID)
	if err != nil {
		return nil, err
	}
	check := VersionCheck{
		At:           c.At,
		Result:       c.Result,
		Reason:       c.Reason,
		ReasonMsg:    tx.message(c.Reason, c.ReasonMsg),
		FailingSince: last.FailingSince,
	}
	switch failing := !last.FailingSince.IsZero(); {
	case c.Result == CheckFailed && !failing:
		check.FailingSince, err = c.At, c.announce(tx, &of, NoticeVersionDown)
	case c.Result == CheckPassed && failing:
		check.FailingSince, err = time.Time{}, c.announce(tx, &of, NoticeVersionRecovered)
	}
	return nil, errors.Join(err, tx.putVersionCheck(of.ID, check), c.endTrial(tx, last.Trial))
}

func (c *VersionCheckEnded) announce(tx *Tx, of *Container, kind NoticeKind) error {
	id := eventID(string(kind), of.ID, c.At.Format(time.RFC3339Nano))
	e := of.Event(id, "version_check", "version {container} responds again", c.At)
	if e.Status = EventOK; kind == NoticeVersionDown {
		e.Status, e.Description = EventFailed, msg.Key("version {container} does not respond")
	}
	owner, _, ownerErr := tx.OwnerOf(of.Project)
	publisher, _, err := tx.UserByName(of.Version.User)
	users := slices.DeleteFunc(slices.Compact([]string{owner.User, publisher.ID}), func(id string) bool {
		return id == ""
	})
	n := Notice{At: c.At, Kind: kind, Project: of.Project, Container: of.ID, About: of.Spec.Title, Reason: c.Reason,
		ReasonMsg: c.ReasonMsg}
	return errors.Join(ownerErr, err, tx.record(e), tx.notify(n, users))
}

func (c *VersionCheckEnded) endTrial(tx *Tx, trial Trial) error {
	w, ok, err := tx.Workload(trial.Workload)
	if err != nil || !ok || w.Status().Expected() != Running {
		return err
	}
	if used, err := c.used(tx, &w, trial); err != nil || used {
		return err
	}
	if w.InPool() {
		return errors.Join(w.Instance.discard(tx, "", c.At), tx.reconcile(w.Container.ID, c.At))
	}
	// This also stops an app that has exited, which would otherwise be retried.
	return (&ActionRequested{Action: Stop, Via: viaCheck, Time: c.At}).begin(tx, &w)
}

// used reports whether someone other than the check needs what it has started.
func (c *VersionCheckEnded) used(tx *Tx, w *Workload, trial Trial) (bool, error) {
	if w.InPool() {
		seated, err := tx.VisitorsOf(&w.Instance)
		return len(seated) > 0, err
	}
	_, accessed, accessErr := tx.LastAccess(w.ID)
	reviewed, err := tx.InReview(w.ID, c.At)
	acted := w.Status().Generation != trial.Generation && w.Status().ActionUser != ""
	return c.Connected || acted || !accessed.Before(trial.Since) || reviewed, errors.Join(accessErr, err)
}

// onTrial reports whether the instance runs only for a check, which reports its failure.
func (in *Instance) onTrial(tx *Tx) (bool, error) {
	check, err := tx.VersionCheck(in.Container)
	id := check.Trial.Workload
	return id != "" && (id == in.ID || id == in.Container), err
}
