package webui_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func TestAppPage_ExplainsAFailedDeployment(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	detail := "/containers/detail/" + id
	deploy := func(code string) {
		c, _ := s.Read(id)
		c.Spec().Bundle, c.Spec().BundlePath, c.Spec().Replicas = s.UploadCode(s.Project, "app.py", code), "/srv/app", 1
		_, _, err := s.Service.Apps.UpdateContainer(t.Context(), auth.Operator(), id,
			apps.ContainerInput{Spec: *c.Spec(), Deploy: true}, c.Container.ModifiedAt)
		require.NoError(t, err)
	}
	deploy("good")
	s.FinishActions()
	deploy("broken")
	require.Contains(t, s.get("contributor", detail).body, "Revision 3 is being deployed. Revision 2 serves")
	s.FailDeployment(id, "<b>syntax error")
	require.Regexp(t, `(?s)<h2>Deployment failed</h2>.*exit code 3.*&lt;b&gt;syntax error.*Revision 2 was restored`,
		s.get("contributor", detail).body)
	require.NotRegexp(t, "Deployment failed|exit code|syntax error", s.get("guest", detail).body)

	history := s.get("contributor", "/containers/history/"+id).body
	require.Regexp(t, `(?s)Automatic rollback to revision 2.*>failed<.*Changed</span> <code[^>]*>app.py<`, history)
	s.Edit(id, func(s *spec.Spec) { s.Description = "Changed" })
	require.NotContains(t, s.get("contributor", detail).body, "Deployment failed")
}

func TestAppPage_FailedDeploymentLeadsToNewCode(t *testing.T) {
	s := newSite(t)
	deploy := func(code string) {
		require.Equal(t, 302, s.confirm(s.drop("A/app.R", code)).status)
	}
	deploy("library(Seurat)")
	id := s.projectApps()[0].ID
	detail := "/containers/detail/" + id
	feed := s.follow("contributor", "/containers/ajax/events/"+id+"?log=false")
	openClass := func(page string) []string { return captures(`<a class="btn ([^"]*)"[^>]* data-open`, page) }

	s.FailDeployment(id, "Execution halted")
	feed.until("state", `"redeploy":"only"`)
	page := s.get("contributor", detail).body
	require.Contains(t, page, `href="/containers/code/`+id+`" data-redeploy>`)
	require.Equal(t, []string{"btn-outline-secondary d-none"}, openClass(page))
	require.Regexp(t, `(?s)renv.lock.*requirements.txt.*"/manual/troubleshooting#deployment-failed"`, page)
	require.NotContains(t, s.get("guest", detail).body, "Deploy new code")

	deploy("library(shiny)")
	s.FinishActions()
	page = s.get("contributor", detail).body
	require.Contains(t, page, "data-redeploy hidden>")
	require.Equal(t, []string{"btn-primary"}, openClass(page))

	deploy("library(Seurat)")
	s.FailDeployment(id, "Execution halted")
	feed.until("state", `"redeploy":"first"`)
	page = s.get("contributor", detail).body
	require.Contains(t, page, "data-redeploy>")
	require.Equal(t, []string{"btn-outline-secondary"}, openClass(page), "the previous code still serves")
}
