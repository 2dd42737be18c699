package webui_test

import (
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// TestAChangeIsSeenAtTheNextManager asks for what a browser has made at a manager that is a little further.
func TestAChangeIsSeenAtTheNextManager(t *testing.T) {
	s := newSite(t)
	// The manager waits only three seconds for the change, so a slower attempt proves nothing.
	for attempt := 1; ; attempt++ {
		status, took := requestAheadOfChange(t, s)
		if status == http.StatusOK || took < 3*time.Second || attempt == 5 {
			require.Equal(t, http.StatusOK, status)
			return
		}
	}
}

func requestAheadOfChange(t *testing.T, s *testSite) (status int, took time.Duration) {
	saved := s.post("owner", "/account/language", "language", "de")
	noted := regexp.MustCompile("kiosc_changed=([0-9]+)").FindStringSubmatch(saved.header.Get("Set-Cookie"))
	require.NotNil(t, noted, "%v", saved.header)
	applied, err := strconv.Atoi(noted[1])
	require.NoError(t, err)

	made, began := uuid.NewString(), time.Now()
	answered := make(chan int)
	go func() {
		next := http.Header{"Cookie": {"kiosc_session=" + s.Sessions["owner"] + "; kiosc_changed=" +
			strconv.Itoa(applied+1)}}
		got, _, err := s.Send(http.MethodGet, "/containers/detail/"+made, nil, next)
		if err != nil {
			got = &http.Response{}
		}
		answered <- got.StatusCode
	}()
	for range 10 { // by then it would be answered, too
		require.Equal(t, http.StatusNotFound, s.get("owner", "/containers/detail/"+made).status)
	}
	at := time.Now().UTC()
	s.Do(&state.ContainerCreated{User: "owner", Container: state.FlatContainer{ID: made, Project: s.Project, CreatedAt: at,
		ModifiedAt: at, Spec: spec.Spec{Title: made, Repository: "nginx", Tag: "latest", Port: 80,
			Timeout: 60, InactivityDays: 7}}})
	return <-answered, time.Since(began)
}
