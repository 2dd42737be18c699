package dispatch

import (
	"time"

	"kiosc/cluster/msg"
)

// Patience is how long a Docker host may be unseen at some time.
func (d *Dispatcher) Patience(now time.Time) time.Duration { return d.settings.patience(now) }

// Warnings returns the texts of HostWarnings.
func (d *Dispatcher) Warnings() map[string][]msg.Text {
	texts := make(map[string][]msg.Text)
	for node, w := range d.HostWarnings() {
		texts[node] = w.Texts
	}
	return texts
}
