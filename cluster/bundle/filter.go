package bundle

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/bmatcuk/doublestar/v4"
	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// IgnoreFile lists, in the syntax of .gitignore, what a deployment skips.
const IgnoreFile = ".kioscignore"

// ConfigFiles hold container settings. They can contain secrets, so they are never part of a bundle.
var ConfigFiles = []string{"kiosc.yaml", "kiosc.yml"}

// Limits of IgnoreFile and ConfigFiles.
const (
	MaxControlFile = 256 << 10
	maxIgnoreRules = 500
	maxIgnoreRule  = MaxPath
	// maxReadings limits the rules that the patterns stand for, and with them the work for one name.
	maxReadings = 10 * maxIgnoreRules
	// filterBudget bounds the matching for an upload, in characters that may have to be compared.
	filterBudget int64 = 1 << 33
)

// Reasons for skipping a file or folder.
const (
	Ignored        msg.Text = "listed in .kioscignore"
	VersionControl msg.Text = "version control data"
	Secrets        msg.Text = "may contain secrets"
	UnusedConfig   msg.Text = "may contain secrets; its settings are not used"
	LocalPackages  msg.Text = "locally installed packages"
	Temporary      msg.Text = "temporary or system file"
	Special        msg.Text = "not a regular file"
)

// builtInRules come before those of IgnoreFile, which can negate them.
var builtInRules = slices.Concat(
	rulesOf(VersionControl, ".git", ".hg", ".svn"),
	rulesOf(Secrets, ".env", ".env.*", ".envrc", ".[Rr]environ", ".[Rr]environ.*", ".netrc", ".ssh/", ".aws/",
		".Rhistory", ".RData", ".httr-oauth", "**/.streamlit/secrets.toml"),
	rulesOf(UnusedConfig, "[Kk]iosc.yaml*", "[Kk]iosc.yml*"),
	rulesOf(LocalPackages, "node_modules", ".venv", "venv/", ".conda/", ".pixi/", "__pypackages__/",
		"**/renv/library", "**/renv/staging", "**/renv/sandbox", "**/renv/python", "**/packrat/lib*"),
	rulesOf(Temporary, "__pycache__/", ".ipynb_checkpoints/", ".Rproj.user/", ".quarto/", "~$*", ".~lock.*#"),
	// macOS. File servers store the carriage return of a folder's icon as U+F00D.
	rulesOf(Temporary, "__MACOSX", "._*", ".DS_Store", "Icon\r", "Icon\uf00d", ".AppleDouble/", ".localized",
		".Trashes", ".Spotlight-V100/", ".fseventsd/", ".TemporaryItems/", ".DocumentRevisions-V100/",
		".VolumeIcon.icns", ".apdisk"),
	// Windows, and the file managers of Linux. WSL stores the origin of a download as NAME:Zone.Identifier.
	rulesOf(Temporary, "[Tt]humbs.db", "ehthumbs.db", "[Dd]esktop.ini", "$RECYCLE.BIN/", "$Recycle.Bin/",
		"System Volume Information/", "*Zone.Identifier", "Thumbs.db?encryptable", ".Trash-*/"),
)

// environmentMarkers identify a Python or Conda environment with any name.
var environmentMarkers = []string{"pyvenv.cfg", "conda-meta"}

// Filter decides which files of one folder a deployment skips. If it cannot be sure that a control file applies as its
// author expects, it fails.
type Filter struct {
	rules []rule
	spent int64 // of filterBudget
	// blurred are the rules with other characters than ASCII, which are replaced by wildcards.
	blurred []rule
	// paths are the patterns with a folder, and folder is the name of the top one, if it is known.
	paths  []listedPath
	folder string
	// configTarget is the file that kiosc.yaml links to.
	configTarget string

	kept map[string]bool // for each visited name
	// These resemble a control file, but are not read.
	unreadIgnore, unreadConfig []string
	// needed are the files that have an iCloud placeholder, and that no rule skips.
	needed []string
}

// otherLineBreaks come from word processors.
var otherLineBreaks = strings.NewReplacer("\v", "\n", "\f", "\n", "\u0085", "\n", "\u2028", "\n", "\u2029", "\n")

// NewFilter adds the content of IgnoreFile, which is optional, to the built-in rules.
func NewFilter(ignore []byte) (*Filter, error) {
	text, err := decodeControlFile(IgnoreFile, ignore)
	if err != nil {
		return nil, err
	}
	f, patterns := &Filter{rules: slices.Clone(builtInRules), kept: make(map[string]bool)}, 0
	for i, line := range strings.Split(otherLineBreaks.Replace(text), "\n") {
		if trimmed := notation.Trim(line); trimmed == "" || trimmed[0] == '#' {
			continue
		}
		if patterns++; patterns > maxIgnoreRules || len(f.rules) > maxReadings {
			return nil, msg.Error(msg.New("%s has more than %d patterns", IgnoreFile, maxIgnoreRules))
		}
		if err := f.add(i+1, norm.NFC.String(line)); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func (f *Filter) add(number int, line string) error {
	text, negated := strings.CutPrefix(notation.Trim(line), "!")
	if len(text) > maxIgnoreRule {
		return msg.Error(msg.New("line %d of %s is longer than %d bytes", number, IgnoreFile, maxIgnoreRule))
	}
	plain := newRule("", withSlashes(text))
	unknownClass := withPOSIXClass.MatchString(plain.pattern)
	switch {
	case strings.ContainsRune(text, utf8.RuneError): // a wrong guess of the code page would publish the file
		return errEncoding(IgnoreFile, number)
	case strings.Count(text, "**") > 3 || unknownClass || !doublestar.ValidatePattern(plain.pattern):
		return msg.Error(msg.New("line %d of %s is not a valid pattern", number, IgnoreFile))
	case negated:
		f.rules = append(f.rules, plain)
		return nil
	}
	for _, name := range namesIn(text) {
		if outsidePath.MatchString(name) {
			return errNotRelative(number)
		}
		p := listedPath{number, strings.TrimPrefix(withSlashes(name), "./")}
		if strings.Contains(strings.Trim(p.pattern, "/"), "/") && !slices.Contains(f.paths, p) {
			f.paths = append(f.paths, p)
		}
	}
	for _, r := range skipRules(line) {
		if !doublestar.ValidatePattern(r.pattern) {
			continue
		}
		if f.rules = append(f.rules, r); !isASCII(r.pattern) {
			r.pattern = nonASCII.ReplaceAllString(r.pattern, "*")
			f.blurred = append(f.blurred, r)
		}
	}
	return nil
}

// visited describes an entry to the filter.
type visited struct {
	name string
	dir  bool
	// environment marks a folder with installed packages, and guessed a name whose encoding is unknown.
	environment, guessed bool
}

// visit returns why an entry is skipped, or nothing. The caller visits each entry once, except those in skipped
// folders, and then calls finish.
func (f *Filter) visit(e visited) (why msg.Text, err error) {
	if isControlFile(e.name) {
		if f.kept[e.name] = true; e.dir {
			return "", errNotRegular(e.name)
		}
		return "", nil
	}
	// The rules apply to the file that a placeholder stands for. A pattern such as .* must not hide that it is missing.
	if original, ok := PlaceholderFor(e.name); ok && !e.dir {
		if isControlFile(original) {
			return "", errPlaceholder(original)
		}
		f.kept[e.name] = false
		if r := f.match(original, false); r != nil && r.reason != "" {
			return r.reason, nil
		}
		if r := f.match(e.name, false); r != nil && r.reason != "" && strings.HasSuffix(r.pattern, ".icloud") {
			return r.reason, nil
		}
		f.needed = append(f.needed, original) // a copied folder can have both
		return Temporary, nil
	}
	r := f.match(e.name, e.dir)
	if r != nil {
		why = r.reason
	} else if e.environment {
		why = LocalPackages
	}
	// A wildcard is no sign that the author knows about the file.
	named := r != nil && r.reason != UnusedConfig && strings.TrimPrefix(r.line, "/") == e.name
	requested := r != nil && r.reason == "" && strings.Contains(fold(r.line), "kios")
	switch like := likenessOf(e.name, e.dir); {
	case like == likeIgnore:
		if !named || why == "" {
			f.unreadIgnore = append(f.unreadIgnore, e.name)
		}
		why = cmp.Or(why, Temporary)
	case requested:
	case e.name == f.configTarget:
		why = Secrets
	case like != ordinary:
		if !named && !strings.Contains(e.name, "/") && !isBackup(e.name) {
			f.unreadConfig = append(f.unreadConfig, e.name)
		}
		why = cmp.Or(why, UnusedConfig)
	}
	if why == "" && e.guessed && !isASCII(e.name) && f.matchIn(f.blurred, e.name, e.dir) != nil {
		return "", msg.Error(msg.New("the zip file does not state the encoding of the name %s, which %s may list; "+
			"deploy the folder instead", e.name, IgnoreFile))
	}
	f.kept[e.name] = why == ""
	return why, nil
}

// finish fails if a control file or a pattern has had no effect, although its author must expect one.
func (f *Filter) finish() error {
	for _, name := range f.needed {
		if _, exists := f.kept[name]; !exists {
			return errPlaceholder(name)
		}
	}
	publishes := make(map[string]bool) // by folder
	for name, kept := range f.kept {
		publishes[path.Dir(name)] = publishes[path.Dir(name)] || kept
	}
	for _, name := range f.unreadIgnore {
		if publishes[path.Dir(name)] && !(isBackup(name) && f.kept[IgnoreFile]) {
			return errUnreadIgnore(name)
		}
	}
	if len(f.unreadConfig) > 0 && !slices.ContainsFunc(ConfigFiles, func(name string) bool { return f.kept[name] }) {
		return errUnreadConfig(f.unreadConfig[0])
	}
	return f.checkPaths()
}

// match returns the rule that decides about an entry, or nil. It does not look at the parent folders.
func (f *Filter) match(name string, dir bool) *rule { return f.matchIn(f.rules, name, dir) }

func (f *Filter) matchIn(rules []rule, name string, dir bool) *rule {
	folded := fold(name)
	for i := len(rules) - 1; i >= 0; i-- {
		r, subject := &rules[i], name
		if r.folded {
			subject = folded
		}
		if !r.anchored {
			subject = path.Base(subject)
		}
		f.spent += int64(len(subject) + len(r.pattern))
		if star := strings.IndexByte(r.pattern, '*'); star >= 0 { // the rest is tried at each position
			f.spent += int64(len(subject) * (len(r.pattern) - star))
		}
		if (dir || !r.dirOnly) && doublestar.MatchUnvalidated(r.pattern, subject) {
			return r
		}
	}
	return nil
}
