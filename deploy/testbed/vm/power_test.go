//go:build vm

package vm_test

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func (s *site) testReboot(t *testing.T, notes string) {
	cursor := s.journalCursor(t)
	s.reboot(t)
	s.web.CloseIdleConnections()
	// The boot is complete, so commands work.
	require.Contains(t, s.run(t, "kiosc project ls"), "Lab")
	s.awaitApp(t, notes)
	s.awaitHealthy(t)
	require.Empty(t, s.warnings(t, cursor), "a reboot is no reason for a warning")
}

// writer repeats a numbered write until it fails, and counts those that were acknowledged.
type writer struct {
	write        func(n string) error
	acknowledged atomic.Int64
}

func (w *writer) run() {
	for w.write(strconv.FormatInt(w.acknowledged.Load(), 10)) == nil {
		w.acknowledged.Add(1)
	}
}

func (w *writer) numbers() (all []string) {
	for n := range w.acknowledged.Load() {
		all = append(all, strconv.FormatInt(n, 10))
	}
	return all
}

func (s *site) testPowerCut(t *testing.T, project, notes string) {
	s.run(t, "mkdir report; echo '<p>deployed' >report/index.html; kiosc deploy report --project Lab --title Report")
	report := s.uuid(t, "kiosc app show Lab/Report")
	post := func(path, contentType, body string) error {
		_, err := s.request(http.MethodPost, path, contentType, body)
		return err
	}
	filesPath := "/files/api/file/list-create/" + project
	apps := &writer{write: func(n string) error {
		return post("/containers/api/create/"+project, "application/json",
			`{"title":"`+n+`","repository":"kiosc-test/app","tag":"1","container_port":8080}`)
	}}
	files := &writer{write: func(n string) error {
		return post(filesPath, "multipart/form-data; boundary=b", "--b\r\nContent-Disposition: form-data; name=name"+
			"\r\n\r\n"+n+"\r\n--b\r\nContent-Disposition: form-data; name=file; filename=f\r\n\r\n"+n+"\r\n--b--\r\n")
	}}
	lines := &writer{write: func(n string) error { return post(appPath(notes, "append"), "", n) }}

	snapshot := s.run(t, "kiosc volume snapshot Lab notes --quiet")
	var running sync.WaitGroup
	for _, w := range []*writer{apps, files, lines} {
		running.Go(w.run)
	}
	eventually(t, func() error {
		if min(apps.acknowledged.Load(), files.acknowledged.Load(), lines.acknowledged.Load()) < 20 {
			return errors.New("fewer than 20 writes of some kind have succeeded")
		}
		return nil
	})
	s.cutPower()
	running.Wait()
	t.Logf("acknowledged: %d apps, %d files, %d lines", apps.acknowledged.Load(), files.acknowledged.Load(),
		lines.acknowledged.Load())
	s.boot(t)
	s.web.CloseIdleConnections()

	s.awaitApp(t, notes)
	written, err := s.get(appPath(notes, "lines"))
	require.NoError(t, err)
	require.Subset(t, strings.Split(written, "\n"), lines.numbers())
	list := s.run(t, "kiosc app ls Lab --json")
	for _, n := range apps.numbers() {
		require.Regexp(t, `"title": ?"`+n+`"`, list)
	}
	var stored []client.File
	require.NoError(t, s.getJSON(filesPath, &stored))
	var intact []string
	for _, f := range stored {
		content, err := s.get("/files/api/file/serve/" + f.UUID)
		require.NoError(t, err)
		require.Equal(t, f.Name, content)
		intact = append(intact, f.Name)
	}
	require.Subset(t, intact, files.numbers())
	s.awaitApp(t, report)
	page, err := s.get(appPath(report, ""))
	require.NoError(t, err)
	require.Contains(t, page, "deployed")
	s.run(t, "kiosc store verify --full")
	require.Equal(t, "first", s.run(t, "kiosc volume get Lab notes lines - --snapshot "+snapshot))
}
