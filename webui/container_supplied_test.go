package webui_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

// unfolded returns the names of the form's fields that are not in a closed section.
func unfolded(page string) []string {
	return captures(`data-setting="([^"]*)"`, sections.ReplaceAllStringFunc(page, func(section string) string {
		if sections.FindStringSubmatch(section)[1] == "" {
			return ""
		}
		return section
	}))
}

func TestDeployedApp_FoldsWhatTheTemplateSupplies(t *testing.T) {
	for name, site := range map[string]func(*testing.T) *testSite{"image": newSite, "built": newBuildingSite} {
		t.Run(name, func(t *testing.T) {
			s := site(t)
			require.Equal(t, http.StatusFound, s.confirm(s.drop("A/app.py", "import streamlit")).status)
			s.FinishActions()
			before := s.projectApps()[0]
			update := "/containers/update/" + before.ID
			settings := func() (shown, folded string) {
				_, page, _ := strings.Cut(s.get("owner", "/containers/settings/"+before.ID).body, `id="definition"`)
				shown, folded, _ = strings.Cut(page, "<summary>Supplied by the template")
				return shown, folded
			}

			shown, folded := settings()
			require.Equal(t, []string{"Title", "Idle timeout"}, captures(`<dt>([^<]*)`, shown))
			require.Subset(t, captures(`<dt>([^<]*)`, folded),
				[]string{"Image", "App port", "Command", "Install command", "Environment variables", "Mount path"})
			page := s.get("owner", update).body
			require.Equal(t, []string{"title"}, unfolded(page))
			require.Equal(t, 1, strings.Count(page, `id="image-found"`))

			refused := s.post("owner", update, form(t, page, "container_port", "0",
				"install_command", strings.ReplaceAll(before.Spec.InstallCommand, "\n", "\r\n"))...)
			require.Equal(t, http.StatusBadRequest, refused.status)
			require.Equal(t, []string{"title", "container_port"}, unfolded(refused.body))

			require.Equal(t, http.StatusFound, s.post("owner", update, form(t, page)...).status)
			require.Empty(t, s.projectApps()[0].Spec.Changed(&before.Spec), "folded fields are submitted")

			edited := s.post("owner", update, form(t, s.get("owner", update).body, "tag", "other",
				"environment", `{"A":"mine",`+string(before.Spec.Environment[1:]))...)
			require.Equal(t, http.StatusFound, edited.status)
			shown, folded = settings()
			require.Regexp(t, `(?s):other<.*>A=mine</pre>`, shown)
			require.Contains(t, folded, "STREAMLIT_SERVER_HEADLESS=true")
			page = s.get("owner", update).body
			require.Equal(t, []string{"title", "repository", "tag", "environment", "environment_secret_keys"},
				unfolded(page))
			require.Equal(t, 1, strings.Count(page, `id="image-found"`))
		})
	}
}

func TestEdit_FoldsTheValuesOfEachBuiltInTemplate(t *testing.T) {
	s := newSite(t)
	for _, b := range apps.BuiltIns() {
		page := s.get("owner", "/containers/update/"+s.createFromCard(t, b.Title)).body
		require.Equal(t, []string{"title", "repository", "tag", "container_port"}, unfolded(page), b.Title)
	}
}

func TestSettings_ShowTheEffectiveIdleTimeout(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	for want, change := range map[string]spec.Spec{
		"After 7 days":     {InactivityDays: 30},
		"After 1 day":      {InactivityDays: 1, InactivityMinutes: 5000},
		"After 1 hour":     {InactivityDays: 7, Instances: spec.PerUser},
		"After 90 minutes": {InactivityDays: 7, InactivityMinutes: 90, Instances: spec.PerUser},
	} {
		s.Edit(id, func(s *spec.Spec) {
			s.InactivityDays, s.InactivityMinutes = change.InactivityDays, change.InactivityMinutes
			s.Instances = change.Instances
		})
		require.Contains(t, s.get("owner", "/containers/settings/"+id).body, "<dt>Idle timeout</dt><dd>"+want+"<")
	}

	s.OwnInstance(s.Container("Notebook"), "guest")
	var timeouts []time.Duration
	s.View(func(tx *state.Tx) error {
		return tx.EachUnit(func(u state.Unit) bool {
			timeouts = append(timeouts, u.IdleTimeout)
			return true
		})
	})
	require.Contains(t, timeouts, apps.OnDemandIdleMinutes*time.Minute, "the state applies the same default")
}
