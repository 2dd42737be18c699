package api_test

import (
	"bytes"
	"compress/gzip"
	"image"
	"image/png"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestReadme_BeyondTheLimitsIsRejected(t *testing.T) {
	s := newSite(t)
	readme := `"readme":"` + strings.Repeat(">", 100) + `"}`
	for _, got := range []answer{
		s.as("root").send("POST", "/project/api/create",
			`{"title":"New","type":"CATEGORY","parent":null,"owner":"`+s.Users["root"]+`",`+readme),
		s.as("owner").send("PATCH", "/project/api/update/"+s.Project, "{"+readme),
	} {
		require.Equal(t, http.StatusBadRequest, got.status)
		require.Contains(t, got.body, `"readme":["The text is nested more than 32 levels`)
	}
}

func TestPatterns_AreCheckedBeforeTheyAreProposed(t *testing.T) {
	s := newSite(t)
	id, huge := s.Container("App"), strings.Repeat(".{1,1000}", 100)
	for pattern, reason := range map[string]string{huge: "too complex", "(": "not a valid regular expression"} {
		body := `{"title":"New","repository":"nginx","tag":"1","instances":"` + string(spec.PerUser) +
			`","parameters":{"p":"text ` + pattern + `"}}`
		for path, method := range map[string]string{
			"/containers/api/create/" + s.Project: "POST",
			"/containers/api/update/" + id:        "PATCH",
			"/containertemplates/api/site/create": "POST",
		} {
			got := s.as("root").send(method, path, body)
			require.Equal(t, http.StatusBadRequest, got.status, path)
			require.Contains(t, got.body, reason, path)
		}
	}

	c, _ := s.Read(id)
	c.Spec().Instances, c.Spec().Parameters = spec.PerUser, map[string]string{"p": "text " + huge}
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now()})
	got := s.as("owner").send("PATCH", "/containers/api/update/"+id, `{"title":"Renamed"}`)
	require.Equal(t, http.StatusOK, got.status, "a stored pattern blocks no other change: %s", got.body)
}

func TestPicture_IsNotDecompressed(t *testing.T) {
	s := newSite(t)
	path := "/containers/api/picture/" + s.Container("App")
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	require.NoError(t, png.Encode(w, image.NewGray(image.Rect(0, 0, 8, 8))))
	require.NoError(t, w.Close())
	compressing := s.with("Authorization", "token "+s.token["owner"], "Content-Encoding", "gzip")
	got := compressing.send("PUT", path, packed.String())
	require.Equal(t, http.StatusUnsupportedMediaType, got.status)
}
