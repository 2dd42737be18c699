package webui_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheAddressOfAnAppIsAQRCode(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	address := "/containers/qr/" + id
	require.Contains(t, s.get("guest", "/containers/share/"+id).body, `<img src="`+address+`"`)
	got := s.get("guest", address, "Sec-Fetch-Dest", "image")
	require.Equal(t, http.StatusOK, got.status)
	require.Equal(t, "image/svg+xml", got.header.Get("Content-Type"))
	require.Greater(t, strings.Count(got.body, "h1v1h-1z"), 400)
	require.Equal(t, http.StatusNotFound, s.get("outsider", address).status)
}
