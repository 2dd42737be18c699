package webui_test

import (
	"bytes"
	"image"
	"image/png"
	"mime/multipart"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
)

// uploadPicture sends the form of an app's picture as a browser does.
func (s *testSite) uploadPicture(user, container string, content []byte) answer {
	s.T.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	require.NoError(s.T, form.WriteField("csrf_token", auth.CSRFToken(s.Sessions[user])))
	file, err := form.CreateFormFile("file", "icon.png")
	require.NoError(s.T, err)
	_, err = file.Write(content)
	require.NoError(s.T, err)
	require.NoError(s.T, form.Close())
	return s.sendBody(user, http.MethodPost, "/containers/picture/"+container, &body, "Content-Type",
		form.FormDataContentType())
}

func TestAppsHavePictures(t *testing.T) {
	s := newSite(t)
	id := s.Container("Kidney atlas")
	tile := func() string {
		_, tiles := tilesOn(s.get("guest", "/apps/").body)
		return tiles[id]
	}
	require.Regexp(t, `class="face hue-\d" aria-hidden="true">KA<`, tile())
	var icon bytes.Buffer
	require.NoError(t, png.Encode(&icon, image.NewGray(image.Rect(0, 0, 300, 300))))
	require.Equal(t, http.StatusForbidden, s.uploadPicture("guest", id, icon.Bytes()).status)
	wrong := s.uploadPicture("contributor", id, []byte("<svg/>"))
	require.Equal(t, "/containers/picture/"+id, wrong.header.Get("Location"))
	require.Contains(t, s.get("contributor", "/containers/picture/"+id, "Cookie", wrong.header.Get("Set-Cookie")).body,
		"Choose a PNG, JPEG or WebP image.")
	done := s.uploadPicture("contributor", id, icon.Bytes())
	require.Equal(t, "/containers/detail/"+id, done.header.Get("Location"), done.body)

	address := regexp.MustCompile(`<img src="(/apps/picture/[^"]+)"`).FindStringSubmatch(tile())
	require.NotNil(t, address)
	got := s.get("guest", address[1], "Sec-Fetch-Dest", "image", "Sec-Fetch-Site", "same-origin")
	require.Equal(t, http.StatusOK, got.status)
	require.Equal(t, []string{"image/png", "nosniff", "private, max-age=31536000, immutable"},
		[]string{got.header.Get("Content-Type"), got.header.Get("X-Content-Type-Options"),
			got.header.Get("Cache-Control")})
	require.Equal(t, http.StatusNotFound, s.get("outsider", address[1]).status)

	require.Equal(t, http.StatusFound, s.post("contributor", "/containers/picture/remove/"+id).status)
	require.Contains(t, tile(), ">KA<")
	require.Equal(t, http.StatusNotFound, s.get("guest", address[1]).status)
}
