package importer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/importer"
)

// An import keeps every container, so that nothing is lost, but starts only those that the site's guards admit.
func TestHardening_ImportedContainersStartUnderTheGuards(t *testing.T) {
	t.Parallel()
	for refusal, guard := range map[string]state.Command{
		"no longer allowed": &state.ImageAllowListSet{Patterns: []string{"other.example.org/**"}},
		"instance quota":    &state.QuotaSet{Quota: state.Quota{Running: new(int64(0))}},
		"CPU quota":         &state.QuotaSet{Quota: state.Quota{MilliCPUs: new(int64(0))}},
		"memory quota":      &state.QuotaSet{Quota: state.Quota{MemoryBytes: new(int64(0))}},
	} {
		t.Run(refusal, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.Do(guard)
			run(t, s, sample(t), importer.Options{})
			started, err := s.Service.Importer.Start(t.Context(), auth.Operator(), []string{uuid("501")})
			require.NoError(t, err)
			require.Contains(t, started[0].Refused, refusal)
			c, exists := s.Read(uuid("501"))
			require.True(t, exists)
			require.False(t, c.Status().Active())
		})
	}
}
