package state_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// imageLife is a container whose tag moves in its registry.
type imageLife struct {
	*fixture
	policy spec.PullPolicy
}

func newImageLife(t *testing.T, policy spec.PullPolicy) imageLife {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: 3})
	f.made("c1", func(c *state.FlatContainer) { c.PullPolicy, c.MaxRetries = policy, 9 })
	l := imageLife{f, policy}
	l.ask(state.Start, false)
	l.ends(state.Running, "sha256:a")
	return l
}

// ask has a person ask for an action, repeat has Kiosc start the app again.
func (l imageLife) ask(a state.Action, newImage bool) {
	l.Helper()
	l.must(&state.ActionRequested{Container: "c1", Action: a, User: "ana", Time: t0, NewImage: newImage})
	c, _ := l.container("c1")
	if c.Primary.Node == "" {
		l.must(&state.ContainerPlaced{Container: "c1", Generation: c.Status.Generation, Node: "n1"})
	}
}

func (l imageLife) repeat() {
	l.Helper()
	c, _ := l.container("c1")
	require.Equal(l, true, l.must(&state.ActionScheduled{
		Container:  "c1",
		Generation: c.Status.Generation,
		Seen:       c.Status.State,
		Action:     state.Start,
		Retry:      true,
		At:         t0,
	}))
}

// ends reports how a start ended, with the digest of the image that was used.
func (l imageLife) ends(s state.State, digest string) {
	l.Helper()
	c, _ := l.container("c1")
	l.must(&state.ContainerReported{
		Container:   "c1",
		Node:        "n1",
		Generation:  c.Status.Generation,
		Seq:         c.Primary.ReportSeq + 1,
		Done:        true,
		State:       s,
		DockerID:    "d" + digest,
		ImageID:     "id of " + digest,
		ImageDigest: digest,
		Time:        t0,
	})
}

// next is the digest that the next start has to use, empty for whatever the name stands for; pulls tells whether it is
// fetched.
func (l imageLife) next() (digest string, pulls bool) {
	c, _ := l.container("c1")
	if used, ok := c.Primary.ExactImage(); ok {
		return used.Digest, false
	}
	return "", c.Primary.PullsNew()
}

func (l imageLife) requireNext(digest string, pulls bool, why string) {
	l.Helper()
	got, pull := l.next()
	require.Equal(l, digest, got, why)
	require.Equal(l, pulls, pull, why)
}

// TestOnlyPeopleMoveAnImage starts a container in every way.
func TestOnlyPeopleMoveAnImage(t *testing.T) {
	for _, policy := range []spec.PullPolicy{spec.PullMissing, spec.PullAlways, spec.PullNever} {
		t.Run(string(policy), func(t *testing.T) {
			l := newImageLife(t, policy)
			l.requireNext("sha256:a", false, "on another Docker host")
			l.ask(state.Stop, false)
			l.ends(state.Exited, "sha256:a")
			l.ask(state.Start, false)
			moves := policy == spec.PullAlways
			if moves {
				l.requireNext("", true, "a person's start")
			} else {
				l.requireNext("sha256:a", false, "a person's start")
			}
			l.ends(state.Failed, "")
			l.repeat()
			if moves {
				l.requireNext("", true, "the repetition of a person's start that never was")
			}
			l.ends(state.Running, "sha256:a")
			l.must(&state.ContainerReported{
				Container: "c1",
				Node:      "n1",
				DockerID:  "dsha256:a",
				State:     state.Exited,
				Time:      t0,
				StartedAt: t0,
			})
			l.repeat()
			l.requireNext("sha256:a", false, "a retry")
			l.ends(state.Running, "sha256:a")
			require.NotContains(t, strings.Join(l.log("c1"), "\n"), "image has changed")

			l.ask(state.Restart, true)
			l.requireNext("", policy != spec.PullNever, "the image is updated")
			l.ends(state.Running, "sha256:b")
			l.requireNext("sha256:b", false, "from then on")
			lines := l.log("c1")
			require.Contains(t, lines[len(lines)-1], "The image has changed from nginx:1 (sha256:a) to nginx:1 "+
				"(sha256:b).")
			require.Contains(t, lines[len(lines)-2], "(Action) Update image")
		})
	}
}

func TestAnImageThatCouldNotBeUpdatedStays(t *testing.T) {
	l := newImageLife(t, spec.PullMissing)
	l.ask(state.Restart, true)
	c, _ := l.container("c1")
	l.must(&state.ContainerReported{
		Container:   "c1",
		Node:        "n1",
		Generation:  c.Status.Generation,
		Seq:         1,
		Done:        true,
		Kept:        true,
		State:       state.Running,
		DockerID:    "dsha256:a",
		ImageID:     "id of sha256:a",
		ImageDigest: "sha256:a",
		Time:        t0,
	})
	l.requireNext("sha256:a", false, "the app goes on as it was")
}

func TestAnotherTagIsAnotherImage(t *testing.T) {
	l := newImageLife(t, spec.PullMissing)
	l.must(l.update("c1", "2"))
	l.requireNext("", false, "the Docker host may have it")
	l.ends(state.Running, "sha256:b")
	l.requireNext("sha256:b", false, "from then on")
	var told []string
	require.NoError(t, l.store.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			told = append(told, e.Name+": "+e.Sentence())
			return true
		})
	}))
	require.Equal(t, []string{"container_image: image of container App c1 changed from nginx:1 (sha256:a) to nginx:2 " +
		"(sha256:b)"}, told)
}

func TestUsedImage_ReportWithoutDigest(t *testing.T) {
	for _, c := range []struct {
		level  state.FeatureLevel
		update bool
		want   string
	}{
		{state.ReleaseA3110a68, false, "sha256:a"},
		{state.ReleaseA3110a68, true, ""},
		{5, false, ""},
	} {
		l := newImageLife(t, spec.PullMissing)
		l.must(&state.FeatureLevelReached{Level: c.level})
		l.ask(state.Restart, c.update)
		app, _ := l.container("c1")
		l.must(&state.ContainerReported{
			Container:  "c1",
			Node:       "n1",
			Generation: app.Status.Generation,
			Seq:        app.Primary.ReportSeq + 1,
			Done:       true,
			State:      state.Running,
			DockerID:   "d2",
			ImageID:    "id of sha256:a",
			Time:       t0,
		})
		app, _ = l.container("c1")
		require.Equal(t, c.want, app.Status.Used.Digest, "%+v", c)
	}
}
