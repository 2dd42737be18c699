package webui_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/manager/service/checks"
)

func TestChecks_ManualLinksResolve(t *testing.T) {
	s := newSite(t)
	for _, d := range checks.Catalog() {
		path, anchor, _ := strings.Cut(d.ManualPath(), "#")
		got := s.get("root", path)
		assert.Equal(t, http.StatusOK, got.status, d.Code)
		assert.True(t, strings.Contains(got.body, ` id="`+anchor+`"`), "%s links to %s", d.Code, d.Manual)
	}
}

func TestChecks_AcceptAndReopen(t *testing.T) {
	s := newSite(t)
	const accept, reopen = "/kioscadmin/checks/accept/egress-default", "/kioscadmin/checks/reopen/egress-default"
	const problem = `data-check="egress-default"`
	overview := func() string { return s.get("root", "/kioscadmin/overview").body }
	for _, text := range []string{problem, `href="` + accept + `"`, `href="/manual/site#egress-policies"`} {
		require.Contains(t, overview(), text)
	}
	require.NotContains(t, overview(), "/checks/accept/tasks", "a fault cannot be accepted")
	require.Contains(t, s.get("root", accept).body, "The default egress policy is open")
	require.Equal(t, http.StatusBadRequest, s.post("root", accept, "reason", " ").status)

	require.Equal(t, http.StatusFound, s.post("root", accept, "reason", "All <users> are staff.").status)
	require.NotContains(t, overview(), problem)
	require.Regexp(t, `(?s)Accepted risks \(1\).*Accepted by root on .*All &lt;users&gt; are staff\.`, overview())

	require.Equal(t, http.StatusFound, s.post("root", reopen).status)
	require.Contains(t, overview(), problem)
}
