package locale_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/manager/locale"
)

var update = flag.Bool("update", false, "write texts without a translation into the catalogs, and drop unused ones")

const repository = "../.."

// areas are the catalogs, with what finds the texts that belong into each.
var areas = []struct {
	name  string
	texts func(t *testing.T) []string
	// alone says that the catalog is read alone. Others need no entry for what an earlier one has.
	alone bool
}{
	{name: "pages", texts: func(t *testing.T) []string { return templateTexts(t, "[^a]*.html", "a[^d]*.html") }},
	{name: "admin", texts: func(t *testing.T) []string { return templateTexts(t, "admin*.html") }},
	{name: "browser", texts: scriptTexts, alone: true},
	{name: "messages", texts: messageKeys},
	{name: "released", texts: releasedKeys},
}

// releasedKeys are the texts that releases have stored in events, reasons and notifications, and that were
// reworded since. No code has them, so their catalog is edited by hand.
func releasedKeys(t *testing.T) []string {
	t.Helper()
	_, texts := catalog(t, "released")
	return slices.Collect(maps.Keys(texts))
}

func TestCatalogs_TranslateWhatReleasesStored(t *testing.T) {
	assert.Equal(t, "Die App läuft, antwortet aber nicht an ihrer Heartbeat-URL.",
		locale.German.Text(msg.Stored("It runs and does not answer at its heartbeat URL.", "")))
	assert.Equal(t, "App {container} auf Revision 2 zurücksetzen",
		locale.German.Text(msg.New("roll back container {container} to revision %d", 2)))
}

func templateTexts(t *testing.T, patterns ...string) (texts []string) {
	t.Helper()
	for _, pattern := range patterns {
		files, err := filepath.Glob(filepath.Join(repository, "webui", "templates", pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			texts = append(texts, locale.TemplateTexts(string(source))...)

		}
	}
	return texts
}

// said are the calls that translate in scripts, up to their end if there is no other call in them.
var said = regexp.MustCompile(`(?s)\bsay\(([^()]*(?:\([^()]*\)[^()]*)*)\)`)

var quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// scriptTexts are what scripts say.
func scriptTexts(t *testing.T) (texts []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(repository, "webui", "frontend", "src", "*.ts"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, call := range said.FindAllStringSubmatch(string(source), -1) {
			for _, literal := range quoted.FindAllString(call[1], -1) {
				text, err := strconv.Unquote(literal)
				require.NoError(t, err)
				if text != "" {
					texts = append(texts, text)
				}
			}
		}
	}
	return texts
}

func catalog(t *testing.T, area string) (file string, texts map[string]string) {
	t.Helper()
	file = filepath.Join("de", area+".json")
	raw, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return file, make(map[string]string)
	}
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(raw, &texts), file)
	return file, texts
}

// translations are those of all catalogs.
func translations(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob("de/*.json")
	require.NoError(t, err)
	all := make(map[string]string)
	for _, file := range files {
		_, texts := catalog(t, strings.TrimSuffix(filepath.Base(file), ".json"))
		for english, own := range texts {
			if other := all[english]; own != "" {
				require.True(t, other == "" || other == own, "%s has two translations: %s, %s", english, other, own)
				all[english] = own
			}
		}
	}
	return all
}

// With -update, this adds missing keys with an empty translation and removes unused ones.
func TestCatalogs_MatchTheSource(t *testing.T) {
	translations, known := translations(t), make(map[string]bool)
	files, err := filepath.Glob("de/*.json")
	require.NoError(t, err)
	assert.Len(t, files, len(areas), "every catalog needs a row in areas")
	for _, area := range areas {
		file, entries := catalog(t, area.name)
		used := make(map[string]string)
		for _, text := range area.texts(t) {
			if area.alone || !known[text] {
				used[text] = translations[text]
			}
		}
		if *update {
			write(t, file, used)
		}
		var missing, unused []string
		for text, own := range used {
			known[text] = true
			if own == "" {
				missing = append(missing, text)
			}
		}
		for text := range entries {
			if _, is := used[text]; !is {
				unused = append(unused, text)
			}
		}
		assert.Empty(t, missing, "these are not in manager/locale/%s; -update adds them, to be filled in", file)
		assert.Empty(t, unused, "these are in manager/locale/%s, and nothing says them; -update drops them", file)
	}
}

func write(t *testing.T, file string, texts map[string]string) {
	t.Helper()
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	require.NoError(t, e.Encode(texts))
	require.NoError(t, os.WriteFile(file, out.Bytes(), 0o644))
}

// englishOnly reports whether the messages of a file reach only the command line, the REST API or logs.
func englishOnly(file string) bool {
	switch path.Dir(file) {
	case "kiosc/manager/api":
		return path.Base(file) != "openapi.go" // its introduction is on a page
	case "kiosc/manager/service/importer":
		return path.Base(file) != "batch.go" && path.Base(file) != "history.go" // they write timeline events
	case "kiosc/manager/cli", "kiosc/manager/node/bootstrap", "kiosc/manager/service/importer/dump":
		return true
	}
	return false
}

func messageKeys(t *testing.T) (keys []string) {
	t.Helper()
	x := extract(t, "kiosc")
	for _, problem := range x.problems {
		t.Error(problem)
	}
	shown := func(file string) bool { return !englishOnly(file) }
	for key, files := range x.keys {
		if hasWords(key) && slices.ContainsFunc(files, shown) {
			keys = append(keys, key)
		}
	}
	return keys
}

var (
	markup = regexp.MustCompile(`\{\{.*?\}\}|<[^>]*>|\{\w+\}`)
	verb   = regexp.MustCompile(`%(?:\[\d+\])?.?`)
)

func hasWords(key string) bool {
	return strings.ContainsFunc(verb.ReplaceAllString(key, ""), unicode.IsLetter)
}

func verbsOf(key string) []string {
	return slices.DeleteFunc(verb.FindAllString(key, -1), func(verb string) bool { return verb == "%%" })
}

func TestCatalogs_KeepMarkupAndArguments(t *testing.T) {
	all := translations(t)
	require.NotEmpty(t, all)
	for key, german := range all {
		assert.ElementsMatch(t, markup.FindAllString(key, -1), markup.FindAllString(german, -1), key)
		assert.Len(t, verbsOf(german), len(verbsOf(key)), key)
		if !strings.Contains(key, "%s") && !strings.Contains(key, "%d") {
			continue
		}
		var args []any
		for i := range verbsOf(key) {
			args = append(args, "«2.5 h "+strconv.Itoa(i)+"»")
		}
		text := locale.German.Text(msg.New(msg.Format(key), args...))
		assert.NotContains(t, text, "%!", key)
		for _, arg := range args {
			assert.Contains(t, text, arg, key)
		}
	}
}
