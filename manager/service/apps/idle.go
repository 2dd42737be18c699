package apps

import (
	"cmp"
	"time"

	"kiosc/cluster/spec"
)

// OnDemandIdleMinutes is the idle timeout that the state applies to on-demand instances whose app sets no minutes.
const OnDemandIdleMinutes = 60

// IdleTimeout returns the shortest of the timeouts that apply to an idle instance with these settings.
func (s *Service) IdleTimeout(def *spec.Spec) time.Duration {
	timeout := time.Duration(min(def.InactivityDays, s.NewSpec().InactivityDays)) * 24 * time.Hour
	minutes := def.InactivityMinutes
	if def.OnDemand() {
		minutes = cmp.Or(minutes, OnDemandIdleMinutes)
	}
	if minutes > 0 {
		timeout = min(timeout, time.Duration(minutes)*time.Minute)
	}
	return timeout
}
