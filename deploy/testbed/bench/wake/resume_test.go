//go:build e2e

package wake_test

import (
	"testing"
	"time"

	"kiosc/manager/client"
)

// BenchmarkResume opens a suspended app.
func BenchmarkResume(b *testing.B) {
	s := newSite(b, shiny, map[string]any{"suspend_after": "10s"})
	s.kiosc.Act("start", s.id)
	s.compare(func() time.Duration {
		s.kiosc.Wait(2*patience, "the app is suspended", func() bool {
			var c client.Container
			s.kiosc.Get("/containers/api/detail/"+s.id, &c)
			return c.Status == "running (suspended)"
		})
		return s.open()
	})
}
