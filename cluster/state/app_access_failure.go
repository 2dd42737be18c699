package state

import (
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var bucketFailures = bucket("failures") // container id, user name, reason → failing

// AccessFailure is why someone who may open an app got no response from it.
type AccessFailure string

const (
	AppRefused      AccessFailure = "refused"     // nothing listens on the app's port
	AppLate         AccessFailure = "late"        // nothing came in time, from the app or its Docker host
	AppNoAnswer     AccessFailure = "no answer"   // the app took the request and ended it, or what it said was no HTTP
	AppUnconnected  AccessFailure = "unconnected" // the Docker host could not connect to the app
	HostUnreachable AccessFailure = "unreachable" // the Docker host could not be reached
	AppLimited      AccessFailure = "limited"     // the app gets no more at a time; from feature level 1 on
	// a page of the app asked for an address outside of it; from feature level 1 on
	AppMisrouted AccessFailure = "strayed"
)

// MaxFailureCause bounds FailedAccess.Cause, in bytes.
const MaxFailureCause = 500

// failureRepeat is after how long the log tells again of failures that continue.
const failureRepeat = time.Hour

// FailedAccess is the requests of one user that got no answer of an app, for one reason.
type FailedAccess struct {
	Container string
	User      string // user name
	Reason    AccessFailure
	// Cause is what the manager has heard in detail, for superusers; optional. With AppStrayed it is the request,
	// and with AppRefused where the app listens instead, both for all.
	Cause string
	// First and Last are when the first and the last of the requests failed.
	First, Last time.Time
}

// AccessesFailed notes who got no answer of which apps, as one manager has seen it over a while. The container's log
// gets a line for each user and reason, and no other until there was a minute without, or after an hour.
type AccessesFailed struct {
	Failures []FailedAccess
}

func (c *AccessesFailed) needs() FeatureLevel {
	if slices.ContainsFunc(c.Failures, func(f FailedAccess) bool { return f.Reason == AppRefused && f.Cause != "" }) {
		return Level3
	}
	if slices.ContainsFunc(c.Failures, func(f FailedAccess) bool {
		return f.Reason == AppLimited || f.Reason == AppMisrouted
	}) {
		return 1
	}
	return 0
}

// failing is what is known of a user's failures for one reason.
type failing struct {
	Last time.Time // when the last request failed
	Line time.Time // of the last line in the log
}

func (c *AccessesFailed) apply(tx *Tx) (any, error) {
	if len(c.Failures) > MaxAccesses {
		return nil, fault.New(fault.Invalid, msg.New("A command can contain at most %d failed accesses.", MaxAccesses))
	}
	for i := range c.Failures {
		f := &c.Failures[i]
		if len(f.Cause) > MaxFailureCause {
			return nil, fault.New(fault.Invalid,
				msg.New("The cause of a failed access exceeds %d bytes.", MaxFailureCause))
		}
		cont, known, err := tx.Container(f.Container)
		if err != nil {
			return nil, err
		}
		if !known {
			continue
		}
		if err := tx.noteFailure(f, &cont); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (tx *Tx) noteFailure(f *FailedAccess, cont *Container) error {
	at := key(f.Container, f.User, string(f.Reason))
	before, known, err := get[failing](tx, bucketFailures, at)
	if err != nil {
		return err
	}
	now := failing{Last: f.Last, Line: before.Line}
	if known && before.Last.After(f.Last) {
		now.Last = before.Last // another manager's, told late
	}
	if !known || f.First.Sub(before.Last) > accessPause || f.Last.Sub(before.Line) >= failureRepeat {
		now.Line = f.First
		if known && f.First.Sub(before.Last) <= accessPause {
			now.Line = f.Last
		}
		text, err := f.text(tx, cont)
		if err != nil {
			return err
		}
		lines := []LogEntry{{Time: now.Line, Level: Severe, User: f.User, Process: ProcessProxy, Text: text}}
		if f.Cause != "" && f.Reason != AppMisrouted && f.Reason != AppRefused {
			lines = append(lines, LogEntry{
				Time:    now.Line,
				Level:   Debug,
				User:    f.User,
				Process: ProcessProxy,
				Text:    f.Cause,
			})
		}
		if err := cont.log(tx, lines...); err != nil {
			return err
		}
	}
	return tx.put(bucketFailures, at, now)
}

// text is what the owner of an app can make use of.
func (f *FailedAccess) text(tx *Tx, cont *Container) (string, error) {
	const failed = "Access to the app failed"
	switch f.Reason {
	case AppRefused:
		if f.Cause != "" {
			return failed + ": " + f.Cause, nil
		}
		return failed + tx.logText(": nothing is listening on port %d in the Docker container.", cont.Spec.Port), nil
	case AppLate:
		return failed + tx.logText(": the request timed out."), nil
	case AppNoAnswer:
		return failed + tx.logText(": the app did not send a valid HTTP response."), nil
	case AppMisrouted:
		return tx.logText("A page of the app requested %s, which is outside the app's base URL. Configure the base "+
			"URL in the app, or ask an administrator to enable app subdomains (KIOSC_APP_DOMAIN).", f.Cause), nil
	case AppLimited:
		return tx.logText("The app reached its limit of concurrent requests, so some were delayed or rejected. An " +
			"administrator can raise the limits (KIOSC_APP_REQUESTS, KIOSC_APP_STREAMS)."), nil
	}
	node, known, err := tx.Node(cont.Workload().Instance.Node)
	if err != nil {
		return "", err
	}
	host := "its Docker host"
	if known {
		host += " " + node.Name
	}
	switch f.Reason {
	case AppUnconnected:
		return failed + ": " + host + " could not connect to it.", nil
	case HostUnreachable:
		return failed + tx.logText(": %s is unreachable.", host), nil
	}
	return failed + ".", nil
}
