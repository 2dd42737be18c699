//go:build e2e

package wake_test

import (
	"testing"
	"time"
)

// BenchmarkColdStart opens a stopped app through the lobby. The Docker container of its last run still exists.
func BenchmarkColdStart(b *testing.B) {
	for _, a := range []app{trivial, shiny} {
		b.Run(a.name, func(b *testing.B) {
			s := newSite(b, a, nil)
			s.compare(func() time.Duration {
				defer s.stop()
				return s.open()
			})
		})
	}
}
