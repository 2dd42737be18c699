package matrix_test

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/settings"
)

// unseen begins the names of packages and files whose sentences no page shows: those of logs, programs and commands.
var unseen = []string{
	"agent/content", "agent/firewall", "agent/health", "agent/throttle",
	"cluster/handoff", "cluster/pki", "cluster/state/access", "cluster/state/usedimage", "cluster/wire",
	"manager/control/agents/catchup", "manager/control/agents/droppedlogs", "manager/control/agents/session",
	"manager/api", "manager/node/backup", "manager/node/bootstrap", "manager/cli", "manager/node/keys/call", "manager/node/keys/rotate",
	"manager/service/importer", "manager/node/membership/join", "manager/node/membership/members", "manager/node/membership/reconnect", "manager/service/importer/dump",
	"manager/node/peers/serve", "manager/service/projects/invite", "manager/settings", "manager/service/upstream/payload",
	"manager/external/metrics", "proxy/counts", "proxy/plain", "webui/manual_api", "webui/project_timeline_csv",
}

// pages are packages all of whose texts pages show, also those that are no sentences.
var pages = []string{"manager/service/notices/text", "manager/control/schedule/", "webui"}

// silent are functions whose texts nobody reads on a page.
var silent = []string{"Debug", "Error", "Errorf", "Fatal", "Fprintf", "Info", "Log", "MustCompile", "NewDesc", "Set",
	"Type", "Warn", "WriteString", "detail", "gauge", "line", "panic", "send"}

// notWords are constants of the pages that look like texts.
var notWords = regexp.MustCompile(`'none'|filename\*=|max-age=|^M%|^L%|^V%|^<|^(there is )?no (image|access to)|` +
	`^(executable file|ran out of memory|ended with exit|project's reg)|^(Last-|X-|2006)|^(Accept|Content|Kiosc|Sec)\b`)

// source has the texts that are made in Go code.
type source struct {
	all   map[string]bool
	shown map[string]string // where texts are that pages show
}

func readSource(t *testing.T) *source {
	t.Helper()
	s := &source{make(map[string]bool), make(map[string]string)}
	for dir := range program(t) {
		files, err := filepath.Glob(filepath.Join(repository, dir, "*.go"))
		require.NoError(t, err)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			positions := token.NewFileSet()
			parsed, err := parser.ParseFile(positions, file, nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			name, err := filepath.Rel(repository, file)
			require.NoError(t, err)
			ast.PreorderStack(parsed, nil, func(n ast.Node, above []ast.Node) bool {
				if text, ok := textOf(n); ok && !isPart(n, above) {
					text = whole(text)
					s.all[text] = true
					if isShown(name, text, above) {
						s.shown[text] = name + ":" + strconv.Itoa(positions.Position(n.Pos()).Line)
					}
				}
				return true
			})
		}
	}
	return s
}

// textOf is what an expression makes, with %s for each value in it, where a constant is a part of it.
func textOf(n ast.Node) (text string, ok bool) {
	switch e := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil && e.Kind == token.STRING
	case *ast.BinaryExpr:
		left, isText := textOf(e.X)
		right, areTexts := textOf(e.Y)
		return left + right, e.Op == token.ADD && (isText || areTexts)
	case *ast.CallExpr:
		if called(e) == "Sprintf" {
			return textOf(e.Args[0])
		}
	}
	return "%s", false
}

// isPart tells whether an expression is in a larger text.
func isPart(n ast.Node, above []ast.Node) bool {
	if len(above) == 0 {
		return false
	}
	outer := above[len(above)-1]
	if call, is := outer.(*ast.CallExpr); is && call.Args[0] != n {
		return false // a value
	}
	_, ok := textOf(outer)
	return ok
}

func called(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}

var (
	verb = regexp.MustCompile(`%(\[\d\])?[-+.\d]*[cgvwx]|%\.\d+s`)
	// before and behind are sentences that are looked up for themselves.
	before = regexp.MustCompile(`(?s)^%s ([A-Z].*[.?!])$`)
	behind = regexp.MustCompile(`([.?!:]) %s$`)
)

// whole is a text as catalogues have it.
func whole(text string) string {
	text = strings.TrimSpace(strings.ReplaceAll(verb.ReplaceAllString(text, "%${1}s"), "`", ""))
	return behind.ReplaceAllString(before.ReplaceAllString(text, "$1"), "$1")
}

var (
	letters  = regexp.MustCompile(`[a-z]{2}`)
	value    = regexp.MustCompile(`%(\[\d\])?[a-z]`)
	sentence = regexp.MustCompile(`(?s)^["“%A-Z].* .*[.?!:…]$`)
	capital  = regexp.MustCompile(`^[A-Z]`)
)

// object is how an event's description names what it is about.
var object = regexp.MustCompile(`(^|[^{])\{[a-z]+\}`)

// isEvent tells whether a text says in the timeline what has happened.
func isEvent(text string, above []ast.Node) bool {
	if !strings.Contains(text, " ") || isSilent(above) {
		return false
	}
	for _, outer := range slices.Backward(above) {
		switch n := outer.(type) {
		case *ast.CompositeLit:
			return object.MatchString(text) || strings.HasSuffix(types.ExprString(n.Type), "Event")
		case *ast.CallExpr:
			if name := called(n); name != "Sprintf" {
				return object.MatchString(text) || strings.HasSuffix(name, "Event")
			}
		}
	}
	return object.MatchString(text)
}

// isSummary tells whether a text is among what a function returns that does a periodic task, or tells of one: such has
// a result of this name, or the type of tasks.Task.Run.
func isSummary(above []ast.Node) bool {
	if isSilent(above) {
		return false
	}
	returned := false
	for _, outer := range slices.Backward(above) {
		var f *ast.FuncType
		switch n := outer.(type) {
		case *ast.ReturnStmt:
			returned = true
		case *ast.AssignStmt:
			returned = returned || types.ExprString(n.Lhs[0]) == "summary"
		case *ast.FuncLit:
			f = n.Type
		case *ast.FuncDecl:
			f = n.Type
		}
		if f != nil {
			return returned && givesSummary(f)
		}
	}
	return false
}

func givesSummary(f *ast.FuncType) bool {
	return types.ExprString(f) == "func(ctx context.Context) (string, error)" ||
		f.Results != nil && slices.ContainsFunc(f.Results.List, func(one *ast.Field) bool {
			return len(one.Names) > 0 && one.Names[0].Name == "summary"
		})
}

// isShown tells whether pages show a text, from the file that it is in and from what is around it.
func isShown(file, text string, above []ast.Node) bool {
	in := func(places []string) bool {
		return slices.ContainsFunc(places, func(place string) bool { return strings.HasPrefix(file, place) })
	}
	words := value.ReplaceAllString(text, "")
	if letters.MatchString(words) && (isEvent(text, above) || strings.HasPrefix(file, "manager/") && isSummary(above)) {
		return true
	}
	if in(unseen) || strings.HasSuffix(file, "metrics.go") || !letters.MatchString(words) || isSilent(above) {
		return false
	}
	if in(pages) && !notWords.MatchString(text) {
		return capital.MatchString(text) || strings.Contains(text, " ")
	}
	return sentence.MatchString(text) || strings.Contains(text, " ") && isFault(above)
}

// isFault tells whether a text is that of an error for people, which may have no full stop.
func isFault(above []ast.Node) bool {
	for _, outer := range slices.Backward(above) {
		if call, is := outer.(*ast.CallExpr); is && called(call) != "Sprintf" {
			return slices.Contains([]string{"fault.New", "fault.Field"}, types.ExprString(call.Fun))
		}
	}
	return false
}

// isSilent tells whether what is around a text keeps it from people.
func isSilent(above []ast.Node) bool {
	for _, outer := range slices.Backward(above) {
		switch n := outer.(type) {
		case *ast.ImportSpec, *ast.Field:
			return true
		case *ast.KeyValueExpr:
			key, _ := n.Key.(*ast.Ident)
			if key != nil && (key.Name == "About" || key.Name == "Model") {
				return true
			}
		case *ast.CompositeLit:
			if strings.HasSuffix(types.ExprString(n.Type), "LogEntry") {
				return true
			}
		case *ast.CallExpr:
			f, _ := n.Fun.(*ast.SelectorExpr)
			if f != nil && f.Sel.Name == "New" {
				from, _ := f.X.(*ast.Ident)
				return from != nil && from.Name == "errors"
			}
			if name := called(n); name != "Sprintf" {
				return slices.Contains(silent, name)
			}
		}
	}
	return false
}

// inTables are the words of the form for containers, of the settings, and others that are data.
func inTables(t *testing.T) (words []string) {
	t.Helper()
	plain := func(text string) string { return strings.ReplaceAll(text, "`", "") }
	for _, f := range spec.Fields {
		words = append(words, f.Label, plain(f.Help), plain(f.HelpInTemplate))
		for _, o := range f.Value.Options {
			words = append(words, o.Label)
		}
	}
	for _, s := range spec.Sections {
		words = append(words, string(s))
	}
	for _, r := range state.Roles {
		words = append(words, string(r))
	}
	for _, s := range state.States {
		words = append(words, string(s))
	}
	for _, program := range []settings.Program{settings.Manager, settings.Dev} {
		values := settings.New(program)
		values.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
		for _, s := range values.Shown() {
			if !strings.HasPrefix(s.Help, "File with the value of ") {
				words = append(words, s.Title, s.Help, s.Section)
			}
		}
	}
	return slices.DeleteFunc(words, func(word string) bool { return !letters.MatchString(word) })
}

// TestTextsInGoAreTranslated finds texts in Go code that pages show and that are not in German, and German texts that
// nothing uses any more.
func TestTextsInGoAreTranslated(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(repository, "manager", "locale", "de", "*.json"))
	require.NoError(t, err)
	known, own := make(map[string]string), []string{"events.json", "proxy.json", "sentences.json", "settings.json"}
	var entries []string // of these catalogues
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		texts := make(map[string]string)
		require.NoError(t, json.Unmarshal(raw, &texts), file)
		maps.Copy(known, texts)
		if slices.Contains(own, filepath.Base(file)) {
			entries = slices.AppendSeq(entries, maps.Keys(texts))
		}
	}
	made := readSource(t)
	for _, word := range inTables(t) {
		made.all[word], made.shown[word] = true, "a table"
	}
	var missing, unused []string
	for text, place := range made.shown {
		if known[text] == "" {
			missing = append(missing, place+": "+text)
		}
	}
	for _, text := range entries {
		if !made.all[text] {
			unused = append(unused, text)
		}
	}
	slices.Sort(missing)
	slices.Sort(unused)
	assert.Empty(t, missing, "these are not in manager/locale/de/sentences.json")
	assert.Empty(t, unused, "these are in the catalogues for Go code, and nowhere in it")
}
