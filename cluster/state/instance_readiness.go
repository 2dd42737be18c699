package state

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/msg"
)

// ClosedPort describes an app's port that has not accepted a connection yet. Older agents never report one, so their
// apps are ready as soon as they run.
type ClosedPort struct {
	Port int
	// Listening are the addresses that the app listens on instead, if the agent can see them.
	Listening []string `cbor:",omitempty"`
	// Unknown means that the agent could not determine Listening. It needs Level7.
	Unknown bool `cbor:",omitempty"`
	// Overdue means that the port has been closed for longer than most apps need to start.
	Overdue bool `cbor:",omitempty"`
	// Open means that the port accepts connections, but the instance must respond and has not; see Tx.MustRespond.
	// Status is the server error that it has been responding with, if any.
	Open   bool `cbor:",omitempty"`
	Status int  `cbor:",omitempty"`
	// Failure says why the code of a trial instance does not run, although the app responds. It needs Level7.
	Failure msg.Text `cbor:",omitempty"`
}

func (p *ClosedPort) suspect() bool { return p != nil && (p.Overdue || len(p.Listening) > 0) }

func (p *ClosedPort) equal(other *ClosedPort) bool {
	if p == nil || other == nil {
		return p == other
	}
	return p.Port == other.Port && p.Overdue == other.Overdue && slices.Equal(p.Listening, other.Listening) &&
		p.Open == other.Open && p.Status == other.Status && p.Failure == other.Failure && p.Unknown == other.Unknown
}

// Diagnosis returns a label for lists, and the cause with its remedy, which continues a sentence about the app.
func (p *ClosedPort) Diagnosis() (label, cause msg.Text) {
	var here, open, hidden []string
	for _, text := range p.Listening {
		switch at, err := netip.ParseAddrPort(text); {
		case err != nil:
		case int(at.Port()) == p.Port:
			here = append(here, at.String())
		case at.Addr().IsLoopback():
			hidden = append(hidden, at.String())
		case !slices.Contains(open, strconv.Itoa(int(at.Port()))):
			open = append(open, strconv.Itoa(int(at.Port())))
		}
	}
	port := strconv.Itoa(p.Port) // without digit grouping
	label = msg.New("Port %s is closed", port)
	switch {
	case p.Failure != "":
		return "Error in the code", "its code fails."
	case p.Status != 0:
		return "Server error", msg.New("it responds with HTTP status %s.", strconv.Itoa(p.Status))
	case p.Open:
		return "No response", msg.New("it listens on port %s, but sends no HTTP response. Check the port and the "+
			"protocol.", port)
	case len(here) > 0:
		return label, msg.New("it listens only on %s, which is unreachable from outside its Docker container. "+
			"Configure it to listen on 0.0.0.0.", strings.Join(here, ", "))
	case len(open) > 0:
		ports := strings.Join(open, ", ")
		return msg.New("Listens on port %s, not %s", ports, port),
			msg.New("it listens on port %s, not %s. Change the app port in the settings, or the port in the "+
				"code.", ports, port)
	case len(hidden) > 0:
		return label, msg.New("it listens only on %s. Configure it to listen on port %s of all interfaces (0.0.0.0).",
			strings.Join(hidden, ", "), port)
	case p.Unknown:
		return label, msg.New("it does not accept connections on port %s. Check that it listens on this port of all "+
			"interfaces (0.0.0.0).", port)
	}
	return label, msg.New("nothing is listening on port %s in the Docker container.", port)
}

// continues reports whether a report is about the process that already runs.
func (in *Instance) continues(r *ContainerReported) bool {
	return in.Status.State == Running && r.State == Running && in.DockerID == r.DockerID
}

// closedAfter returns Instance.Closed after a report. A process stays ready, although a restarted agent or a delayed
// inventory reports its port as closed.
func (in *Instance) closedAfter(r *ContainerReported) *ClosedPort {
	if r.State != Running || in.continues(r) && in.Closed == nil {
		return nil
	}
	return r.Closed
}

// logWarnings logs what the check of a trial instance's code has noticed, with the report that makes it ready.
func (in *Instance) logWarnings(tx *Tx, r *ContainerReported) (err error) {
	if r.State != Running || r.Closed != nil || in.Closed == nil && in.DockerID == r.DockerID {
		return nil
	}
	for _, text := range r.Warnings {
		err = errors.Join(err, in.log(tx, LogEntry{Time: r.Time, Level: Warning, Process: ProcessTask, Text: text}))
	}
	return err
}

// AwaitsPort reports whether the process runs, but has not opened its port yet.
func (in *Instance) AwaitsPort() bool {
	return in.Status.State == Running && !in.Status.Pending() && in.Closed != nil
}
