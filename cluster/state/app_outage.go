package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
)

var bucketOutages = bucket("outages") // container id → Outage

// The notifications that only watchers get.
const (
	NoticeAppCrashed   NoticeKind = "app_crashed" // an app is down, and Kiosc will try to start it again
	NoticeAppRecovered NoticeKind = "app_recovered"
)

// Outage lasts from the first failure of a watched app until it recovers or is stopped. It is stored by the command
// that notifies the watchers, so they are notified exactly once, whichever manager leads.
type Outage struct {
	Container string
	Since     time.Time
	// Failures counts them, so that the leader notices one that happened between two of its checks.
	Failures uint64
}

// Outages returns the current outages.
func (tx *Tx) Outages() (list []Outage, err error) {
	err = each(tx, bucketOutages, nil, func(_ []byte, o Outage) bool {
		list = append(list, o)
		return true
	})
	return list, err
}

// countFailure adds a failure to the app's outage. If that begins one, it returns the watchers to notify.
func (in *Instance) countFailure(tx *Tx, at time.Time) (watchers []string, _ error) {
	if tx.FeatureLevel() < Level7 || in.ending() {
		return nil, nil
	}
	o, ongoing, err := get[Outage](tx, bucketOutages, []byte(in.Container))
	if err != nil {
		return nil, err
	}
	if !ongoing {
		app := Container{ID: in.Container, Project: in.Project}
		if watchers, _, err = app.watchers(tx); err != nil || len(watchers) == 0 {
			return nil, err
		}
		o = Outage{Container: in.Container, Since: at}
	}
	o.Failures++
	return watchers, tx.put(bucketOutages, []byte(in.Container), o)
}

// noticeCrash notifies the watchers of a failure that Kiosc will retry. Deployments and version checks report the
// failures of their trials themselves.
func (in *Instance) noticeCrash(tx *Tx, reason msg.Text, at time.Time) error {
	if tx.FeatureLevel() < Level7 || in.Trial || !slices.Contains(startLike, in.Status.Action) {
		return nil
	}
	if checked, err := in.onTrial(tx); err != nil || checked {
		return err
	}
	watchers, err := in.countFailure(tx, at)
	if err != nil || len(watchers) == 0 {
		return err
	}
	n := in.notice(NoticeAppCrashed, reason, at)
	if n.Watched = true; in.InPool() {
		n.Instance = in.ID
	}
	return tx.notify(n, watchers)
}

// noticeExit reports an instance that has left its desired state: as final if it has no retries, else as a crash.
func (in *Instance) noticeExit(tx *Tx, at time.Time) error {
	switch s := &in.Status; {
	case in.Spec.MaxRetries == 0:
		return in.noticeFailure(tx, at)
	case s.State == Failed || s.State == Exited || s.State == Dead:
		return in.noticeCrash(tx, msg.Stored(s.Reason, s.ReasonMsg), at)
	}
	return nil
}

// noticeDown notifies the watchers of the apps that were running on a Docker host that is down.
func (n *Node) noticeDown(tx *Tx, at time.Time) error {
	if tx.FeatureLevel() < Level7 || n.Health != Down {
		return nil
	}
	placed, err := tx.InstancesOn(n.ID)
	for i := range placed {
		if in := &placed[i]; in.Status.Active() && in.Status.Expected() == Running {
			err = errors.Join(err, in.noticeCrash(tx, "Its Docker host is not responding.", at))
		}
	}
	return err
}

// OutageProgress is the condition of an app that has an outage.
type OutageProgress int

const (
	OutageOngoing  OutageProgress = iota
	OutageUp                      // every instance responds
	OutageObsolete                // the outage ends without a recovery
)

// ProgressOf returns the condition of the outage's app and, if it is up, the most retries that an instance has needed.
//
// An app whose instances start on demand has no recovery, because they come and go with their users. Its outage
// expires instead, which limits the notifications to one a day.
func (tx *Tx) ProgressOf(o Outage, at time.Time) (_ OutageProgress, retries int, _ error) {
	c, _, err := tx.Container(o.Container)
	switch {
	case err != nil || c.Deployment.Phase != "": // a deployment can stop the app for a moment
		return OutageOngoing, 0, err
	case c.Status.Expected() != Running, c.Spec.OnDemand() && at.Sub(o.Since) >= failureNotices:
		return OutageObsolete, 0, nil
	case c.Spec.OnDemand():
		return OutageOngoing, 0, nil
	}
	all, err := tx.InstancesOf(c.ID)
	if all = slices.DeleteFunc(all, func(in Instance) bool { return in.ending() }); err != nil || len(all) == 0 {
		return OutageOngoing, 0, err
	}
	for _, in := range all {
		host, known, err := tx.Node(in.Node)
		if err != nil || !known || host.Health == Down || in.Status.Pending() || !in.answers() && !in.Status.Suspended() {
			return OutageOngoing, 0, err
		}
		retries = max(retries, in.Status.Retries)
	}
	return OutageUp, retries, nil
}

// OutageEnded ends an outage, and notifies the watchers if the app has Recovered. It changes nothing if the app has
// failed again, or is no longer in the condition that the leader has seen.
type OutageEnded struct {
	Container string
	Failures  uint64
	Recovered bool
	At        time.Time
}

func (c *OutageEnded) apply(tx *Tx) (any, error) {
	o, ok, err := get[Outage](tx, bucketOutages, []byte(c.Container))
	if err != nil || !ok || o.Failures != c.Failures {
		return nil, err
	}
	progress, _, err := tx.ProgressOf(o, c.At)
	if err != nil || progress == OutageOngoing || (progress == OutageUp) != c.Recovered {
		return nil, err
	}
	if err := tx.delete(bucketOutages, []byte(c.Container)); err != nil || !c.Recovered {
		return nil, err
	}
	app, _, appErr := tx.Container(c.Container)
	watchers, _, err := app.watchers(tx)
	if err := errors.Join(appErr, err); err != nil {
		return nil, err
	}
	return nil, tx.notify(Notice{
		At:        c.At,
		Kind:      NoticeAppRecovered,
		Project:   app.Project,
		Container: app.ID,
		About:     app.Spec.Title,
		Watched:   true,
	}, watchers)
}
