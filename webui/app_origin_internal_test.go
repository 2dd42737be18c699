package webui

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPolicySource_NamesOnlyWhatAPolicyCanExpress(t *testing.T) {
	for origin, want := range map[string]string{
		"":                               "",
		"https://kiosc.example.org:1443": "https://kiosc.example.org:1443",
		"http://127.0.0.1:9080":          "http://127.0.0.1:9080",
		"http://[::1]:9080":              "http://*:9080",
		"https://my_host":                "https://*",
	} {
		require.Equal(t, want, policySource(origin), origin)
	}
}
