package agents

import (
	"net/netip"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// Refusal says that the Docker host answered and that visitors reach nothing at the container's port. It is an
// ErrRefused.
type Refusal struct {
	Port int
	// Listening is where the app listens instead; empty where it doesn't, or where the Docker host can't tell.
	Listening []netip.AddrPort
	// Unknown means that the Docker host could not determine Listening.
	Unknown bool
}

// Is has a Refusal count as ErrRefused.
func (r *Refusal) Is(target error) bool { return target == ErrRefused }

// Error says to the people who run the app what is wrong and what to do.
func (r *Refusal) Error() string { return r.Text().String() }

// Text is Error for translation.
func (r *Refusal) Text() msg.Text {
	port := state.ClosedPort{Port: r.Port, Unknown: r.Unknown}
	for _, at := range r.Listening {
		port.Listening = append(port.Listening, at.String())
	}
	_, cause := port.Diagnosis()
	return cause
}

// refusal reads what an agent has said.
func refusal(port int, answer *wire.ProxyAnswer) *Refusal {
	r := &Refusal{Port: port, Unknown: answer.ListeningUnknown}
	for _, text := range answer.Listening {
		if at, err := netip.ParseAddrPort(text); err == nil {
			r.Listening = append(r.Listening, at)
		}
	}
	return r
}
