package locale_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/manager/locale"
)

func TestChoose(t *testing.T) {
	for _, c := range []struct {
		setting, accept string
		want            locale.Language
	}{
		{"", "", locale.English},
		{"", "de", locale.German},
		{"", "de-AT,de;q=0.9,en;q=0.8", locale.German},
		{"", "en-GB,en;q=0.9,de;q=0.8", locale.English},
		{"", "fr,de;q=0.5", locale.German},
		{"", "fr", locale.English},
		{"", "no language;;", locale.English},
		{"en", "de", locale.English},
		{"de", "en", locale.German},
		{"xx", "de", locale.German},
	} {
		require.Equal(t, c.want, locale.Choose(c.setting, c.accept), "%q %q", c.setting, c.accept)
	}
}

func TestTemplateTexts(t *testing.T) {
	const bell = `Notices{{with .New}}, {{.}} new{{end}}`
	for source, want := range map[string][]string{
		`<h1 class="h3">Log in</h1>`:                                 {"Log in"},
		`<p>{{.Title}}</p>`:                                          nil,
		"<p>\nTwo\n  lines.\n</p>":                                   {"Two lines."},
		`<p>{{.Used}} of {{.All}}</p>`:                               {"{{.Used}} of {{.All}}"},
		`<p title="A hint" class="no">Text</p>`:                      {"Text", "A hint"},
		`{{if .Old}}Try again{{else if .New}}Start{{else}}Go{{end}}`: {"Try again", "Start", "Go"},
		`<b>{{.Name}}</b> has {{if .Many}}apps{{else}}an app{{end}} &amp; files`: {
			"<b>{{.Name}}</b> has {{if .Many}}apps{{else}}an app{{end}} &amp; files"},
		`See <a href="/m">it</a>.`:                                           {`See <a href="/m">it</a>.`},
		`<a href="/a">One</a> <a href="/b">Two</a>`:                          {"One", "Two"},
		`<button>{{template "icon" "x"}}Start</button>`:                      {"Start"},
		`{{if .A}}<a href="/a">{{end}}Text{{if .A}}</a>{{end}}`:              {"Text"},
		`<p>Run <code>make</code></p><code>make it</code>`:                   {"Run <code>make</code>"},
		`<a aria-label="` + bell + `">{{.New}}</a>`:                          {bell},
		`{{define "x"}}{{if .A}} id="a-{{if .B}}b{{end}}"{{end}}{{end}}`:     nil,
		`{{define "x"}}<p>In it</p>{{end}}{{range .All}}<i>{{.}}</i>{{end}}`: {"In it"},
	} {
		require.Equal(t, want, locale.TemplateTexts(source), source)
	}
}

func TestText_TranslatesKeysOnly(t *testing.T) {
	day := time.Date(2026, 1, 31, 8, 5, 0, 0, time.UTC)
	for text, want := range map[msg.Text]string{
		"Cancel":                                          "Abbrechen",
		msg.Verbatim("Cancel"):                            "Cancel",
		msg.New("Invitation to %s", "Cancel"):             "Einladung zu Cancel",
		msg.New("%s free", "1.5 GiB"):                     "1.5 GiB frei",
		msg.New("%s free", msg.Bytes(3<<29)):              "1,5 GiB frei",
		msg.Time(day, time.DateTime):                      "31.01.2026 08:05:00",
		msg.Stored("Cancel", ""):                          "Abbrechen",
		msg.Stored("Invitation to Mice", ""):              "Invitation to Mice",
		msg.New("A removed key: %s, %d%%", "100%s", 8080): "A removed key: 100%s, 8080%",
	} {
		require.Equal(t, want, locale.German.Text(text))
	}
}
