package agents

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Refusal says that the Docker host answered and that visitors reach nothing at the container's port. It is an
// ErrRefused.
type Refusal struct {
	Port int
	// Listening is where the app listens instead; empty where it doesn't, or where the Docker host can't tell.
	Listening []netip.AddrPort
}

// Is has a Refusal count as ErrRefused.
func (r *Refusal) Is(target error) bool { return target == ErrRefused }

// Error says to the people who run the app what is wrong and what to do.
func (r *Refusal) Error() string {
	var here, open, hidden []string
	for _, at := range r.Listening {
		switch {
		case int(at.Port()) == r.Port:
			here = append(here, at.String())
		case at.Addr().IsLoopback():
			hidden = append(hidden, at.String())
		default:
			open = append(open, fmt.Sprint(at.Port()))
		}
	}
	switch {
	case len(here) > 0:
		return "it listens on " + list(here) + " only, which can't be reached from outside of the container. Have it " +
			"listen on 0.0.0.0."
	case len(open) > 0:
		return fmt.Sprintf("it listens on port %s, not %d. Change the container port, or the port in the "+
			"app.", list(open), r.Port)
	case len(hidden) > 0:
		return fmt.Sprintf("it listens on %s only, not on port %d of all addresses (0.0.0.0).", list(hidden), r.Port)
	}
	return fmt.Sprintf("nothing listens on port %d in the container.", r.Port)
}

func list(texts []string) string { return strings.Join(slices.Compact(texts), ", ") }

// refusal reads what an agent has said.
func refusal(port int, listening []string) *Refusal {
	r := &Refusal{Port: port}
	for _, text := range listening {
		if at, err := netip.ParseAddrPort(text); err == nil {
			r.Listening = append(r.Listening, at)
		}
	}
	return r
}
