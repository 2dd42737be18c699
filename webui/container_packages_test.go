package webui_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/control/install"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

func newBuildingSite(t *testing.T) *testSite {
	return newSiteWith(t, service.Config{
		CannotBuild: (&install.Settings{Conda: install.CondaAuto}).CannotBuild,
	})
}

func TestDeployPage_AsksThenShowsThePlan(t *testing.T) {
	s := newBuildingSite(t)
	question := s.drop("a/app.R", "", "a/app.py", "import streamlit", "a/requirements.txt", "six==1.17")
	require.Contains(t, question.body, `value="shiny/app.R"`)
	require.NotContains(t, question.body, " checked")

	plan := s.confirm(question, "title", "A", "candidate", "streamlit/app.py")
	require.Equal(t, http.StatusOK, plan.status)
	for _, text := range []string{"Python 3.", "(from requirements.txt)", "<code>six 1.17</code>", "(your choice)"} {
		require.Contains(t, plan.body, text)
	}
	require.NotContains(t, plan.body, "update_packages")
	chosen := []string{"title", "A", "runtime", "streamlit", "main_file", "app.py"}
	require.Equal(t, http.StatusOK, s.confirm(plan, append(chosen, "preview", "true")...).status)
	require.Empty(t, s.projectApps())
	require.Equal(t, http.StatusFound, s.confirm(plan, chosen...).status)
	s.FinishActions()

	update := s.confirm(plan, chosen...)
	require.Contains(t, update.body, `name="update_packages"`)
	require.Equal(t, http.StatusFound, s.confirm(update, "title", "A", "update_packages", "true").status)
	require.NotEmpty(t, s.projectApps()[0].Spec.PackagesUpdated)

	broken := s.drop("b/app.py", "import streamlit", "b/pyproject.toml", "[project")
	require.Equal(t, http.StatusBadRequest, s.confirm(broken, "title", "B").status)
	require.Regexp(t, `alert-danger[^<]*pyproject.toml`, broken.body)
	require.Len(t, s.projectApps(), 1)
}

func TestPackagesTab_ShowsEachRevision(t *testing.T) {
	s := newBuildingSite(t)
	for _, version := range []string{"1.16", "1.17"} {
		require.Equal(t, http.StatusFound, s.confirm(s.drop("A/app.py", "import streamlit # "+version)).status)
		s.FinishWithPackages(managertest.PackageList("<b>six</b>", version))
	}
	id := s.projectApps()[0].ID
	page := "/containers/packages/" + id
	require.Contains(t, s.get("owner", "/containers/history/"+id).body, page+"?revision=1")
	require.Contains(t, s.get("owner", page+"?revision=1").body, "<td>&lt;b&gt;six&lt;/b&gt;</td><td>1.16")
	require.Contains(t, s.get("owner", page).body, "<td>1.17")
	require.Contains(t, s.get("owner", page).body, `href="/containers/code/`+id+`" aria-current="page"`)
	require.Contains(t, s.get("owner", "/containers/code/"+id).body, `href="`+page+`">View installed packages`)
	require.NotContains(t, appTabs(s.get("owner", page).body), page)
	require.Equal(t, http.StatusNotFound, s.get("owner", page+"?revision=3").status)
	require.Contains(t, s.get("owner", "/containers/detail/"+id).body, "absent")
	require.NotContains(t, s.get("guest", "/containers/detail/"+id).body, "absent")
}
