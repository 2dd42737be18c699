package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
)

var bucketBlocked = bucket("egress_blocked") // project id → []BlockedDestination

const (
	// MaxBlockedDestinations limits how many blocked destinations a project retains.
	MaxBlockedDestinations = 50
	// MaxBlockedAttempts limits the attempts in one EgressBlocked.
	MaxBlockedAttempts = 256
	// maxBlockedText limits a destination and a log line, in bytes.
	maxBlockedText = 1 << 10
	// blockedRetention is the age at which a destination makes room for newer ones, whichever container has them.
	blockedRetention = 7 * 24 * time.Hour
)

// TopicBlocked is touched when a project's blocked destinations change.
func TopicBlocked(project string) string { return "blocked/" + project }

// BlockedDestination is a container's latest blocked attempt to reach a destination.
type BlockedDestination struct {
	Container   string
	Destination egress.Destination
	At          time.Time
}

// BlockedOf returns a project's blocked destinations, newest first. The policy may allow some of them by now.
func (tx *Tx) BlockedOf(project string) ([]BlockedDestination, error) {
	list, _, err := get[[]BlockedDestination](tx, bucketBlocked, []byte(project))
	return list, err
}

// BlockedAttempts are an instance's attempts, as the leader has validated and thinned them out.
type BlockedAttempts struct {
	// The attempts are dropped unless the instance is still in Project and on Node.
	Instance, Project, Node string
	Destinations            []egress.Destination `cbor:",omitempty"`
	// Lines are warnings for the instance's log. The leader words them, so that all versions store the same bytes.
	Lines []string `cbor:",omitempty"`
}

// EgressBlocked records blocked attempts in the logs of their instances and the lists of their projects.
type EgressBlocked struct {
	Attempts []BlockedAttempts
	At       time.Time
}

func (c *EgressBlocked) apply(tx *Tx) (any, error) {
	if !c.bounded() {
		return nil, fault.New(fault.Invalid, "The report of blocked connections is too large.")
	}
	for _, a := range c.Attempts {
		in, ok, err := tx.Instance(a.Instance)
		if err == nil && ok && in.Project == a.Project && in.Node == a.Node {
			err = a.record(tx, &in, c.At)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (c *EgressBlocked) bounded() bool {
	size, longest := 0, 0
	for _, a := range c.Attempts {
		size += max(1, len(a.Destinations), len(a.Lines))
		for _, d := range a.Destinations {
			longest = max(longest, len(d.Host)+len(d.Protocol))
		}
		for _, line := range a.Lines {
			longest = max(longest, len(line))
		}
	}
	return size <= MaxBlockedAttempts && longest <= maxBlockedText
}

func (a *BlockedAttempts) record(tx *Tx, in *Instance, at time.Time) error {
	var lines []LogEntry
	for _, text := range a.Lines {
		lines = append(lines, LogEntry{Time: at, Level: Warning, Process: ProcessTask, Text: text})
	}
	if err := in.log(tx, lines...); err != nil || len(a.Destinations) == 0 {
		return err
	}
	list, err := tx.BlockedOf(in.Project)
	if err != nil {
		return err
	}
	for _, d := range a.Destinations {
		list = slices.DeleteFunc(list, func(b BlockedDestination) bool {
			return b.Container == in.Container && b.Destination == d
		})
		if list = slices.Insert(list, 0, BlockedDestination{in.Container, d, at}); len(list) > MaxBlockedDestinations {
			i := expendable(list, at)
			list = slices.Delete(list, i, i+1)
		}
	}
	return tx.putBlocked(in.Project, list)
}

// expendable returns the index of an expired entry, or else of the oldest one of the container that has the most. A
// noisy container thus displaces only its own.
func expendable(list []BlockedDestination, now time.Time) (index int) {
	if last := len(list) - 1; now.Sub(list[last].At) > blockedRetention {
		return last
	}
	count, most := make(map[string]int), 0
	for i, b := range list {
		if count[b.Container]++; count[b.Container] >= most {
			most, index = count[b.Container], i
		}
	}
	return index
}

func (tx *Tx) putBlocked(project string, list []BlockedDestination) error {
	tx.touch(TopicBlocked(project))
	if len(list) == 0 {
		return tx.delete(bucketBlocked, []byte(project))
	}
	return tx.put(bucketBlocked, []byte(project), list)
}

// forgetBlocked removes a container from the list of a project that it leaves.
func (tx *Tx) forgetBlocked(project, container string) error {
	list, err := tx.BlockedOf(project)
	before := len(list)
	list = slices.DeleteFunc(list, func(b BlockedDestination) bool { return b.Container == container })
	if err != nil || len(list) == before {
		return err
	}
	return tx.putBlocked(project, list)
}

func (tx *Tx) removeEgressOf(project string) error {
	return errors.Join(tx.delete(bucketEgress, []byte(project)), tx.delete(bucketBlocked, []byte(project)))
}
