package dispatch

import "time"

// Patience is how long a Docker host may be unseen at some time.
func (d *Dispatcher) Patience(now time.Time) time.Duration { return d.settings.patience(now) }
