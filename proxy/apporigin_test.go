package proxy_test

import (
	"cmp"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

func originOf(t *testing.T, text string) *url.URL {
	origin, err := proxy.ParseSite(text)
	require.NoError(t, err)
	return origin
}

func TestAppOrigin_DefaultPortIsOneThatBrowsersAccept(t *testing.T) {
	for site, want := range map[string]string{
		"https://kiosc.test":      "https://kiosc.test:1443",
		"http://[::1]:8080":       "http://[::1]:9080",
		"http://kiosc.test:5000":  "http://kiosc.test:6001",
		"http://kiosc.test:9080":  "http://kiosc.test:10081",
		"http://kiosc.test:65000": "http://kiosc.test:64000",
	} {
		origin := proxy.NewAppOrigin(proxy.AppOriginConfig{Site: originOf(t, site)})
		require.Equal(t, want, origin.URL("http", "other.test"))
	}
}

func TestPlain_RedirectsToTheSecondHostName(t *testing.T) {
	site := originOf(t, "https://kiosc.test")
	plain := &proxy.Plain{
		Site:   site,
		Origin: proxy.NewAppOrigin(proxy.AppOriginConfig{Site: site, URL: originOf(t, "https://apps.test")}),
	}
	for host, want := range map[string]string{"APPS.test:80": "apps.test", "kiosc.test": "", "other.test": ""} {
		response := httptest.NewRecorder()
		plain.ServeHTTP(response, httptest.NewRequest("GET", "http://"+host+base+"/?a", nil))
		require.Equal(t, "https://"+cmp.Or(want, site.Host)+base+"/?a", response.Header().Get("Location"))
	}
}
