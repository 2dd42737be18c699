package people

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/fault"
)

func newLogins() *prometheus.CounterVec {
	logins := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kiosc_login_attempts_total",
		Help: "Password logins on this manager by result: right, wrong, slowed (rate-limited) or failed (internal " +
			"error)."}, []string{"result"})
	for _, result := range []string{"right", "wrong", "slowed", "failed"} {
		logins.WithLabelValues(result) // a rate needs the 0 before the first
	}
	return logins
}

func (s *Service) noteLogin(err error) {
	result := "failed"
	switch {
	case err == nil:
		result = "right"
	case fault.CodeOf(err) == fault.Unauthenticated:
		result = "wrong"
	case fault.CodeOf(err) == fault.TooMany:
		result = "slowed"
	}
	s.logins.WithLabelValues(result).Inc()
}

// logLogin has the log say who has logged in, or who was not let in and why. What somebody has entered as a name stands
// there only if a user has it: it may be a password.
func (s *Service) logLogin(name, address string, err error) {
	_, account, user, _ := s.directoryFor(name)
	if user.Name == "" {
		user, _ = s.userNamed(account)
	}
	user.Name = cmp.Or(user.Name, "(unknown)")
	switch fault.CodeOf(err) {
	case "":
		s.cfg.Logger.Info("user logged in", "user", user.Name, "from", address)
	case fault.Internal:
		s.cfg.Logger.Error("login failed", "user", user.Name, "from", address, "error", err)
	default:
		s.cfg.Logger.Warn("login rejected", "user", user.Name, "from", address, "reason", err)
	}
}

// Collectors are the metrics of logins, for a registry of Prometheus.
func (s *Service) Collectors() []prometheus.Collector { return []prometheus.Collector{s.logins} }
