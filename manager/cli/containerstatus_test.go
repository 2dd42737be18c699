package cli_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/manager/managertest"
)

func TestStatus_TablesAndRESTAgree(t *testing.T) {
	for _, c := range managertest.Situations {
		t.Run(c.Name, func(t *testing.T) {
			s := newSite(t)
			id := s.Container("Atlas")
			c.Arrange(s.Site, id)
			status := regexp.QuoteMeta(c.Status)
			assert.Regexp(t, id[:8]+" +"+status+`\s`, s.ok("app", "ls"))
			assert.Regexp(t, "Status +"+status+`\s`, s.ok("app", "show", id))

			stored, _ := s.Read(id)
			rest := s.ok("app", "show", id, "--json")
			assert.Contains(t, rest, `"app_status": "`+c.Status+`"`)
			assert.Contains(t, rest, `"state": "`+string(stored.Status().State)+`"`)
			assert.Contains(t, rest, `"status": "`+stored.Status().Shown().String()+`"`)
		})
	}
}

func TestStatus_CrashedReplicaIsNoFailedDeployment(t *testing.T) {
	s := newSite(t)
	s.ReportExit(s.RunReplicas(s.Container("Atlas"), 2)[0], 137)
	assert.Contains(t, s.ok("app", "ls"), "running (instance failed)")
}

func TestStatus_OlderManager(t *testing.T) {
	const id = "0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55"
	for want, response := range map[string]map[string]any{
		"exited":           {"status": "exited"},
		"starting":         {"status": "running", "ready": false},
		"host unreachable": {"status": "running", "host_unreachable": true},
	} {
		t.Run(want, func(t *testing.T) {
			f := newFake(t)
			f.answer("GET /containers/api/detail/"+id, response)
			stdout, _ := f.ok("app", "show", id)
			assert.Regexp(t, "Status +"+want+"\n", stdout)
		})
	}
}
