package notices_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/util"

	"kiosc/manager/managertest"
	"kiosc/manager/service/notices"
)

func TestWebhook_UserTextStaysText(t *testing.T) {
	type payload struct {
		Text  string
		Plain string `json:"plain_text"`
	}
	posted := make(chan payload, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var p payload
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&p))
		posted <- p
	}))
	defer server.Close()
	f := newFixture(t)
	f.webhook = notices.WebhookConfig{URL: server.URL, Secret: []byte("a secret")}
	f.lead()
	notify := func(title string) (p payload) {
		f.stops(title)
		select {
		case p = <-posted:
		case <-time.After(managertest.Patience):
			require.FailNow(t, "nothing was posted")
		}
		require.Contains(t, p.Plain, title+" in Mice")
		return p
	}

	ordinary := notify("Kidney_atlas (v2.1)")
	require.Equal(t, ordinary.Plain, ordinary.Text)
	for _, title := range []string{
		"@channel [Log in](http://example.org) <!here>",
		"# **a** __b__ ~~c~~ `d` \\[e] &#64;all",
		"![x](//example.org/x.png) www.example.org a@example.org <http://example.org|y>",
	} {
		p := notify(title)
		require.NotRegexp(t, `@\w|<`, p.Text)
		var html strings.Builder
		require.NoError(t, goldmark.New(goldmark.WithExtensions(extension.GFM)).Convert([]byte(p.Text), &html))
		require.Equal(t, "<p>"+string(util.EscapeHTML([]byte(p.Plain)))+"</p>\n",
			strings.ReplaceAll(html.String(), "\u200b", ""))
	}
}
