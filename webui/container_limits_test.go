package webui_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDrop_UnderAQuota(t *testing.T) {
	s := newSite(t)
	require.Equal(t, http.StatusFound,
		s.post("root", "/kioscadmin/quota/"+s.Project, "cpus", "2", "memory_default", "512 MiB").status)
	review := s.drop("QC/index.html", "one")
	require.Contains(t, review.body, "default CPU limit of 0.5.")
	require.Contains(t, review.body, "default memory limit of 512 MiB.")

	refused := s.confirm(review, "title", "QC", "cpu_limit", "3", "environment", "A=kept")
	require.Equal(t, http.StatusConflict, refused.status)
	for _, text := range []string{"cpu_limit in kiosc.yaml", " open><summary", "A=kept"} {
		require.Contains(t, refused.body, text)
	}

	require.Equal(t, http.StatusFound, s.confirm(review, "title", "QC", "memory_limit", "1g",
		"environment", "A=1\r\nKEY=hidden", "environment_secret_keys", "KEY").status)
	app := s.projectApps()[0]
	require.Contains(t, string(app.Spec.Environment), `"A":"1"`)
	require.NotContains(t, string(app.Spec.Environment), "hidden")
	limits := s.PendingInstances()[0].Limits()
	require.Equal(t, []int64{500, 1 << 30}, []int64{limits.MilliCPUs, limits.MemoryBytes})
	settings := s.get("contributor", "/containers/settings/"+app.ID).body
	require.Contains(t, settings, "Default CPU limit")
	require.NotContains(t, settings, "Default memory limit")
}
