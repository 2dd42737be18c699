package recorder_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/control/recorder"
)

type span = recorder.Span[string]

// site has what a Recorder reports, unless there is no leader.
type site struct {
	*recorder.Recorder[string]
	reports    [][]span
	leaderless bool
	stop       func() // ends the Recorder as a manager does
}

// with runs a test on a Recorder in a time of its own.
func with(t *testing.T, f func(s *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{}
		s.Recorder = recorder.New(recorder.Config[string]{
			Of:    "tests",
			Max:   50,
			Every: 5 * time.Second,
			Report: func(_ context.Context, batch []span) error {
				if s.leaderless {
					return errors.New("no leader")
				}
				s.reports = append(s.reports, batch)
				return nil
			},
			Batch:  10,
			Logger: slog.New(slog.DiscardHandler),
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- s.Run(ctx) }()
		s.stop = func() {
			cancel()
			require.NoError(t, <-done)
		}
		f(s)
	})
}

// pass lets time go by and everything that is due happen.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestRecorder_ReportsWhatGoesOnEveryFewMinutes(t *testing.T) {
	with(t, func(s *site) {
		defer s.stop()
		began := time.Now().UTC()
		for range 3000 { // fifty minutes
			s.Note("ana", "")
			pass(time.Second)
		}
		require.GreaterOrEqual(t, len(s.reports), 9)
		require.LessOrEqual(t, len(s.reports), 11)
		first := s.reports[0][0]
		require.Equal(t, began, first.First)
		require.Less(t, first.Last.Sub(began), 6*time.Second, "what begins is reported soon")
		for i := 1; i < len(s.reports); i++ {
			require.Len(t, s.reports[i], 1)
			require.Less(t, s.reports[i][0].First.Sub(s.reports[i-1][0].Last), 5*time.Second, "no pause that was none")
		}
	})
}

func TestRecorder_ReportsTheLastNote(t *testing.T) {
	with(t, func(s *site) {
		defer s.stop()
		s.Note("ana", "first")
		pass(time.Minute)
		s.Note("ana", "last")
		last := time.Now().UTC()
		require.Equal(t, last, s.Last("ana").UTC().Round(0))
		pass(10 * time.Minute)
		require.Len(t, s.reports, 2)
		require.Equal(t, []span{{Key: "ana", Detail: "last", First: last, Last: last, Repeated: true}}, s.reports[1])
		pass(time.Hour)
		require.Len(t, s.reports, 2, "nothing new, nothing reported")
		require.Zero(t, s.Last("ana"), "forgotten")
	})
}

func TestRecorder_WaitsForALeader(t *testing.T) {
	with(t, func(s *site) {
		s.leaderless = true
		began := time.Now().UTC()
		s.Note("ana", "")
		pass(time.Hour)
		s.Note("ana", "")
		s.Note("ben", "")
		s.leaderless = false
		s.stop()
		now := began.Add(time.Hour)
		require.Equal(t, [][]span{{{Key: "ana", First: began, Last: now}, {Key: "ben", First: now, Last: now}}}, s.reports)
	})
}

func TestRecorder_HasABound(t *testing.T) {
	with(t, func(s *site) {
		defer s.stop()
		for i := range 60 {
			s.Note(fmt.Sprint(i), "")
		}
		pass(6 * time.Second)
		require.Len(t, s.reports, 5)
		for _, batch := range s.reports {
			require.Len(t, batch, 10)
		}
		pass(time.Hour)
		s.Note("new", "")
		pass(6 * time.Second)
		require.Len(t, s.reports, 6, "room was made again")
	})
}
