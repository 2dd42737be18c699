package enforcer

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

func TestStatus_OneFailureIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, failure := New(Config{Dir: t.TempDir()}), errors.New("iptables is busy")
		e.ReportHost(failure, false)
		require.Equal(t, wire.EgressStatus{}, e.Status(), "the first check after a restart")
		time.Sleep(2 * patience)
		require.Equal(t, wire.EgressStatus{}, e.Status(), "no check runs while Docker is unavailable")
		e.ReportHost(failure, false)
		require.Equal(t, Problem(failure), e.Status().Problem)

		e = New(Config{Dir: t.TempDir()})
		e.ReportHost(failure, true)
		require.Equal(t, Problem(failure), e.Status().Problem)
	})
}

func TestNoteBroken_NamesEveryProject(t *testing.T) {
	var warning msg.Text
	err, old := errors.New("no bridge"), breakage{since: time.Now().Add(-2 * patience)}
	e := &Enforcer{
		cfg:    Config{Warn: func(_ string, text msg.Text) { warning = text }},
		broken: map[string]breakage{"p": old, "q": old},
	}
	e.noteBroken(map[string]error{"p": err, "q": err})
	require.Regexp(t, `project p .*: no bridge\. Other affected projects: q\.$`, warning.String())
}
