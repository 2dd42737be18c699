//go:build e2e

package wake_test

import (
	"testing"
	"time"
)

// BenchmarkColdStart opens a stopped app through the lobby. The Docker container of its last run still exists.
func BenchmarkColdStart(b *testing.B) {
	for _, a := range []app{trivial, shiny} {
		b.Run(a.name, func(b *testing.B) { compareColdStarts(newSite(b, a, nil)) })
	}
}

// BenchmarkOwnNetwork is not a target. Its baseline runs in a user-defined network, as every app does, so the
// difference to BenchmarkColdStart is what Docker needs for such a network's DNS server.
func BenchmarkOwnNetwork(b *testing.B) {
	s := newSite(b, trivial, nil)
	s.network = uniqueName()
	s.kiosc.Docker("network", "create", s.network)
	b.Cleanup(func() { s.kiosc.Docker("network", "rm", s.network) })
	compareColdStarts(s)
}

func compareColdStarts(s *site) {
	s.compare(func() time.Duration {
		defer s.stop()
		return s.open()
	})
}
