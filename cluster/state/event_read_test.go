package state_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func (f *fixture) read(user, file, address string, status state.EventStatus, after time.Duration) {
	f.must(&state.ReadsRecorded{Events: []state.Event{{
		Time:    t0.Add(after),
		User:    user,
		Name:    "file_download",
		Objects: []state.EventObject{{ID: file}},
		Extra:   map[string]string{state.AddressDetail: address},
		Status:  status,
	}}})
}

func (f *fixture) countEvents(user, name string) (count int) {
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			if e.User == user && e.Name == name {
				count++
			}
			return true
		})
	}))
	return count
}

func TestReads_AreCombinedPerHour(t *testing.T) {
	f := newFixture(t)
	for _, minute := range []time.Duration{50, 51, 109, 20} { // the last is another manager's, reported late
		f.read("ana", "f1", "192.0.2.1", state.EventOK, minute*time.Minute)
	}
	require.Equal(t, 1, f.countEvents("ana", "file_download"))
	f.read("ana", "f2", "192.0.2.1", state.EventOK, time.Hour)
	f.read("ana", "f1", "192.0.2.2", state.EventOK, time.Hour)
	f.read("ana", "f1", "192.0.2.1", state.EventOK, 110*time.Minute)
	require.Equal(t, 4, f.countEvents("ana", "file_download"), "another file, another address, another hour")
	for i := range 50 {
		f.read("ben", "f1", fmt.Sprintf("2001:db8::%d", i), state.EventOK, time.Hour)
	}
	require.Equal(t, 10, f.countEvents("ben", "file_download"))
}

func TestReads_DenialsAreLimitedPerUser(t *testing.T) {
	f := newFixture(t)
	for i := range 3 * state.MaxDenials {
		f.read("eve", fmt.Sprint(i), "192.0.2.1", state.EventFailed, 0)
	}
	require.Equal(t, state.MaxDenials, f.countEvents("eve", "file_download"))
	require.Equal(t, 1, f.countEvents("eve", "denials_omitted"))
	f.read("ana", "f1", "192.0.2.1", state.EventFailed, 0)
	require.Equal(t, 1, f.countEvents("ana", "file_download"))
	f.read("eve", "granted", "192.0.2.1", state.EventOK, 0)
	f.read("eve", "later", "192.0.2.1", state.EventFailed, time.Hour)
	require.Equal(t, state.MaxDenials+2, f.countEvents("eve", "file_download"))
}
