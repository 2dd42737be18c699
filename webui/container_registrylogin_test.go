package webui_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRegistryLogin_Form(t *testing.T) {
	s := newSite(t)
	create := "/containers/create/" + s.Project
	made := s.post("owner", create, form(t, s.get("owner", create+"?blank=true").body, "title", "App", "repository", "lab/app",
		"registry_user", "robot", "registry_password", "s3cret")...)
	require.Equal(t, 302, made.status, made.body)
	id := strings.TrimPrefix(made.header.Get("Location"), "/containers/detail/")
	update := "/containers/update/" + id
	save := func(pairs ...string) answer {
		return s.post("owner", update, form(t, s.get("owner", update).body, pairs...)...)
	}
	require.Equal(t, 302, save("tag", "2").status)
	require.Equal(t, "robot:s3cret", s.RegistryLogin(id), "an empty field keeps the password")

	for _, mistake := range [][]string{{"title", ""}, {"container_port", "x"}, {"fill", "1"}} {
		entered := form(t, s.get("owner", update).body, "registry_password", "s3cret-2")
		page := s.post("owner", update, append(mistake, entered...)...).body
		require.NotContains(t, page, "s3cret", mistake)
		require.Contains(t, page, "Enter the password again.", mistake)
	}
	require.Equal(t, 302, save("registry_password", "s3cret-2").status)
	require.Equal(t, "robot:s3cret-2", s.RegistryLogin(id))
	for _, path := range []string{update, "/containers/settings/" + id, "/containers/history/" + id,
		create + "?from=" + id, update + "?version=1"} {
		page := s.get("owner", path)
		require.Equal(t, 200, page.status, path)
		require.NotContains(t, page.body, "s3cret", path)
	}

	duplicate := s.post("contributor", create, form(t, s.get("contributor", create+"?from="+id).body)...)
	require.Equal(t, 400, duplicate.status)
	require.Contains(t, duplicate.body, "Enter the password of robot for lab/app")

	require.Equal(t, 302, save("registry_user", "").status)
	require.Empty(t, s.RegistryLogin(id))
	rollback := "/containers/rollback/" + id
	require.Contains(t, s.get("owner", rollback).body, `name="secret.registry_password" type="password"`)
	done := s.post("owner", rollback, "current_revision", "4", "secret.registry_password", "again")
	require.Equal(t, 302, done.status, done.body)
	require.Equal(t, "robot:again", s.RegistryLogin(id))
}
