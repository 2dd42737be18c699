package webui_test

import (
	"bytes"
	"image"
	"image/png"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
)

func TestLogo_IsPublicUntilRemoved(t *testing.T) {
	s := newSite(t)
	var logo bytes.Buffer
	require.NoError(t, png.Encode(&logo, image.NewGray(image.Rect(0, 0, 300, 80))))
	require.Error(t, s.Service.Site.SetLogo(t.Context(), auth.Operator(), bytes.NewBufferString("<svg></svg>")))
	require.NoError(t, s.Service.Site.SetLogo(t.Context(), auth.Operator(), &logo))

	src := regexp.MustCompile(`/static/logo-\w+`).FindString(s.get("", "/login/").body)
	got := s.get("", src)
	require.Equal(t, "image/png", got.header.Get("Content-Type"))
	size, err := png.DecodeConfig(bytes.NewBufferString(got.body))
	require.NoError(t, err)
	require.Equal(t, 300, size.Width)

	require.Equal(t, http.StatusFound, s.post("root", "/kioscadmin/logo/remove").status)
	require.NotContains(t, s.get("", "/login/").body, "/static/logo-")
	require.Equal(t, http.StatusNotFound, s.get("", src).status)
}

func TestAccent_IsAdjustedOnlyForContrast(t *testing.T) {
	s := newSite(t)
	require.Contains(t, s.get("", "/static/accent-003a70").body, "--kiosc-on-light:#003a70")
	require.NotContains(t, s.get("", "/static/accent-003a70").body, "--kiosc-on-dark:#003a70")
	require.Contains(t, s.get("", "/static/accent-ffff00").body, "--kiosc-on-dark:#ffff00")
	require.Contains(t, s.get("", "/static/accent-ffff00").body, "--kiosc-fill:#6")
	require.Equal(t, http.StatusNotFound, s.get("", "/static/accent-red").status)
}
