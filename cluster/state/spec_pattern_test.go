package state_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func withPatterns(id, pattern string) state.FlatContainer {
	c := container(id)
	c.Instances, c.Parameters = spec.PerUser, map[string]string{}
	for i := range spec.MaxParameters {
		c.Parameters[fmt.Sprint("p", i)] = "text " + pattern
	}
	return c
}

func TestPatterns_WithinTheLimits(t *testing.T) {
	for pattern, value := range map[string]string{
		`.{1,1000}`:                 strings.Repeat("x", 1000),
		`[\pL\pN\p{Zs}-]{1,200}`:    "Jörg 2",
		`(?i)[a-zà-ž]+(,[a-z]+){2}`: "Ä,b,C",
		`GSE\d+|GSM\d+`:             "GSM1",
	} {
		c := withPatterns("c1", pattern)
		require.Len(t, c.ParametersOf(), spec.MaxParameters)
		for _, p := range c.ParametersOf() {
			require.Empty(t, p.Check(value), pattern)
			require.NotEmpty(t, p.Check("!"+value), pattern)
		}
	}
}

func TestPatterns_BeyondTheLimitsReplayButAcceptNoValue(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: 4})
	for i, pattern := range []string{
		strings.Repeat(".{0,1000}", 100),
		"(?:" + strings.Repeat(".?", 100) + "){1000,}",
		"[" + strings.Repeat(`\pL`, 129) + "]",
		"(?i)[" + strings.Repeat(`B-\x{900}`, 9) + "]",
	} {
		c := f.must(&state.ContainerCreated{Container: withPatterns(fmt.Sprint(i), pattern)}).(state.Container)
		require.Len(t, c.Spec.ParametersOf(), spec.MaxParameters)
		for _, p := range c.Spec.ParametersOf() {
			require.Contains(t, p.Check("a").String(), "too complex")
		}
	}
}

func TestPatterns_AreNotParsedByCommandsFromLevel5(t *testing.T) {
	f := newFixture(t)
	create := &state.ContainerCreated{Container: withPatterns("c1", "(")}
	f.must(&state.FeatureLevelReached{Level: 4})
	f.refused(fault.Invalid, create)
	f.must(&state.FeatureLevelReached{Level: 5})
	c := f.must(create).(state.Container)
	require.Contains(t, c.Spec.ParametersOf()[0].Check("(").String(), "not a valid regular expression")
}

func TestEnvironment_NestedBehindAHugeNumber(t *testing.T) {
	f := newFixture(t)
	c := container("c1")
	c.Environment = []byte(`{"a":1e999,"b":` + strings.Repeat("[", 1000) + strings.Repeat("]", 1000) + "}")
	f.must(&state.FeatureLevelReached{Level: 4})
	f.must(&state.ContainerCreated{Container: c})
	for _, field := range spec.Fields {
		require.LessOrEqual(t, len(field.Value.Text(&c.Spec)), len(c.Environment), "indentation grows quadratically")
	}
	f.must(&state.FeatureLevelReached{Level: 5})
	c.ID, c.Title = "c2", "Other"
	f.refused(fault.Invalid, &state.ContainerCreated{Container: c})
}

func TestValidation_OfLongListsStopsEarly(t *testing.T) {
	f := newFixture(t)
	long := strings.Fields(strings.Repeat("x ", 5000))
	var refused *fault.Error
	require.ErrorAs(t, f.apply(&state.ImageAllowListSet{Patterns: long}).Err, &refused)
	require.Equal(t, 1, len(refused.Fields["patterns"]))
	c := container("c1")
	c.Constraints = long
	require.ErrorAs(t, c.Validate(state.KnownLevel), &refused)
	require.Equal(t, 20, len(refused.Fields["constraints"]))
}

// BenchmarkSecretKeys should take about ten times as long for ten times the keys.
func BenchmarkSecretKeys(b *testing.B) {
	for _, n := range []int{4000, 40_000} {
		var s spec.Spec
		for i := range n {
			s.SecretKeys = append(s.SecretKeys, fmt.Sprint("K", i))
		}
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				s.Tidy()
			}
		})
	}
}
