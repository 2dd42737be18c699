package bundle

import (
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/msg"
	"kiosc/cluster/textfile"
)

// IgnoreFile lists, in the syntax of .gitignore, what a deployment skips.
const IgnoreFile = ".kioscignore"

// ConfigFiles hold container settings. They can contain secrets, so they are never part of a bundle.
var ConfigFiles = []string{"kiosc.yaml", "kiosc.yml"}

// Limits of IgnoreFile and ConfigFiles.
const (
	MaxControlFile = 256 << 10
	maxIgnoreRules = 500
	maxIgnoreRule  = 200 // bytes
	// filterBudget bounds the matching for an upload, in characters that may have to be compared.
	filterBudget int64 = 1 << 33
)

// Reasons for skipping a file or folder.
const (
	Ignored        msg.Text = "listed in .kioscignore"
	VersionControl msg.Text = "version control data"
	Secrets        msg.Text = "may contain secrets"
	LocalPackages  msg.Text = "locally installed packages"
	Temporary      msg.Text = "temporary or system file"
	Special        msg.Text = "not a regular file"
)

// builtInRules come before those of IgnoreFile, which can negate them.
var builtInRules = slices.Concat(
	rulesOf(VersionControl, ".git", ".hg", ".svn"),
	rulesOf(Secrets, ".env", ".env.*", ".envrc", ".[Rr]environ", ".[Rr]environ.*", ".netrc", ".ssh/", ".aws/",
		".Rhistory", ".RData", ".httr-oauth", "**/.streamlit/secrets.toml",
		"[Kk]iosc.yaml*", "[Kk]iosc.yml*"), // copies of ConfigFiles
	rulesOf(LocalPackages, "node_modules", ".venv", "venv/", ".conda/", ".pixi/", "__pypackages__/",
		"**/renv/library", "**/renv/staging", "**/renv/sandbox", "**/renv/python", "**/packrat/lib*"),
	rulesOf(Temporary, "__MACOSX", "._*", ".DS_Store", "Thumbs.db", "desktop.ini", "__pycache__/",
		".ipynb_checkpoints/", ".Rproj.user/", ".quarto/"),
)

// environmentMarkers identify a Python or Conda environment with any name.
var environmentMarkers = []string{"pyvenv.cfg", "conda-meta"}

type rule struct {
	pattern           string
	anchored, dirOnly bool
	reason            msg.Text // empty if the rule is negated
}

func rulesOf(reason msg.Text, lines ...string) (rules []rule) {
	for _, line := range lines {
		r := rule{reason: reason}
		if rest, negated := strings.CutPrefix(line, "!"); negated {
			line, r.reason = rest, ""
		}
		line, r.dirOnly = strings.CutSuffix(line, "/")
		r.anchored = strings.Contains(line, "/")
		line = strings.TrimPrefix(strings.TrimPrefix(line, "./"), "/")
		if parent, ok := strings.CutSuffix(line, "/**"); ok { // as in Git, it does not match the folder itself
			line = parent + "/**/*"
		}
		r.pattern = strings.NewReplacer("{", `\{`, "}", `\}`).Replace(line)
		rules = append(rules, r)
	}
	return rules
}

// Filter decides which files a deployment skips.
type Filter struct {
	rules []rule
	spent int64 // of filterBudget
}

// NewFilter adds the content of IgnoreFile, which is optional, to the built-in rules.
func NewFilter(ignore []byte) (*Filter, error) {
	text, err := textfile.Decode(ignore)
	if err != nil {
		return nil, msg.Error(msg.New("%s: %s", IgnoreFile, err))
	}
	f, number := &Filter{rules: slices.Clone(builtInRules)}, 0
	for line := range strings.Lines(string(text)) {
		number++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		f.rules = append(f.rules, rulesOf(Ignored, norm.NFC.String(withSlashes(line)))...)
		switch {
		case len(f.rules)-len(builtInRules) > maxIgnoreRules:
			return nil, msg.Error(msg.New("%s has more than %d patterns", IgnoreFile, maxIgnoreRules))
		case len(line) > maxIgnoreRule || strings.Count(line, "**") > 3 ||
			!doublestar.ValidatePattern(f.rules[len(f.rules)-1].pattern):
			return nil, msg.Error(msg.New("line %d of %s is not a valid pattern", number, IgnoreFile))
		}
	}
	return f, nil
}

// withSlashes reads a Windows path as such, because a pattern that matches nothing would upload what it should hide.
// Git's escapes of special characters remain.
func withSlashes(line string) string {
	out := []byte(line)
	for i, c := range out {
		if c == '\\' && (i+1 == len(out) || !strings.ContainsRune(`#! []?`, rune(out[i+1]))) {
			out[i] = '/'
		}
	}
	return string(out)
}

// Skips returns why an entry is skipped, or nothing. It does not look at the parent folders. isEnvironment marks a
// folder with installed packages.
func (f *Filter) Skips(name string, dir, isEnvironment bool) msg.Text {
	for _, r := range slices.Backward(f.rules) {
		subject := name
		if !r.anchored {
			subject = path.Base(name)
		}
		f.spent += int64(len(subject) + len(r.pattern))
		if star := strings.IndexByte(r.pattern, '*'); star >= 0 { // the rest is tried at each position
			f.spent += int64(len(subject) * (len(r.pattern) - star))
		}
		if (dir || !r.dirOnly) && doublestar.MatchUnvalidated(r.pattern, subject) {
			return r.reason
		}
	}
	if isEnvironment {
		return LocalPackages
	}
	return ""
}
