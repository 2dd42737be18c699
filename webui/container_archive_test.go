package webui_test

import (
	"bytes"
	"mime/multipart"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/versionarchive"
	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/manager/auth"
)

func TestVersionArchive_ImportAndExportInTheBrowser(t *testing.T) {
	s := newSite(t)
	app := s.Container("Existing")
	archive := archivetest.Archive(t, func(_ *versionarchive.Content, s *spec.Spec) {
		s.Environment, s.SecretKeys = []byte(`{"A":"","B":""}`), []string{"A", "B"}
	})
	upload := func(token, secrets string) answer {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		for name, value := range map[string]string{"csrf_token": token, "app": app, "secrets": secrets} {
			require.NoError(t, form.WriteField(name, value))
		}
		file, err := form.CreateFormFile("file", "atlas-v1.tar")
		require.NoError(t, err)
		_, _ = file.Write(archive)
		require.NoError(t, form.Close())
		return s.sendBody("owner", "POST", "/containers/import/"+s.Project, &body, "Content-Type",
			form.FormDataContentType())
	}
	token := auth.CSRFToken(s.Sessions["owner"])
	require.Equal(t, 403, upload("wrong", "A=1\r\nB=2").status)
	refused := upload(token, "A=first-value")
	require.Equal(t, 400, refused.status)
	require.Contains(t, refused.body, "may be empty, for: B")
	require.Contains(t, refused.body, `value="`+app+`" selected`)
	require.NotContains(t, refused.body, "first-value")
	require.Equal(t, 302, upload(token, "A=1\r\nB=2").status)

	require.NotRegexp(t, "/containers/(ex|im)port/", s.get("guest", "/containers/versions/"+app).body)
	list := s.get("owner", "/containers/versions/"+app).body
	export := regexp.MustCompile(`/containers/export/[\w-]+`).FindString(list)
	require.Contains(t, s.get("owner", export).body, "the value of the secret variable B")
	m, err := versionarchive.ReadMetadata(strings.NewReader(s.post("owner", export).body))
	require.NoError(t, err)
	require.Equal(t, "v1", m.Version)
}
