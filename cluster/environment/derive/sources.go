package derive

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

// source is a kind of dependency file. read reports whether the file decides the packages.
type source struct {
	name string
	read func(file string) bool
}

// sources are in the order of precedence within one directory.
func (p *planner) sources(language environment.Ecosystem) []source {
	conda := func(file string) bool { return p.readConda(file, language) }
	if language == environment.R {
		return []source{
			{"environment.yml", conda}, {"environment.yaml", conda},
			{"renv.lock", p.readRenvLock}, {"manifest.json", p.readRManifest},
			{"DESCRIPTION", p.readDescription}, {"install.R", p.readInstallScript},
			{"dependencies.R", p.readRhinoDependencies},
		}
	}
	return []source{
		{"environment.yml", conda}, {"environment.yaml", conda},
		{"uv.lock", p.readUVLock}, {"poetry.lock", p.readPoetryLock},
		{"manifest.json", p.readManifestRequirements}, {"requirements.txt", p.readPinnedRequirements},
		{"pyproject.toml", p.readPyproject}, {"requirements.txt", p.readRequirements},
	}
}

// searchDirs are the directories whose dependency files apply, nearest first. Binder has directories of its own.
func (p *planner) searchDirs() []string {
	return append(upward(path.Dir(p.main)), "binder", ".binder")
}

// nearest returns the first file with a name in searchDirs, or "".
func (p *planner) nearest(name string) string {
	for _, dir := range p.searchDirs() {
		if file := p.find(dir, name); file != "" {
			return file
		}
	}
	return ""
}

func (p *planner) readDeclarations(language environment.Ecosystem) {
	if language == environment.R {
		p.findOwnRPackage()
	}
	for i, dir := range p.searchDirs() {
		for _, s := range p.sources(language) {
			if file := p.find(dir, s.name); file != "" && s.read(file) {
				p.declared[language] = cmp.Or(p.declared[language], file)
				return
			}
		}
		if i == 0 && language == environment.Python && p.readInlineMetadata() {
			p.declared[language] = p.main
			return
		}
	}
}

// The kinds of dependency files, by their name in lower case.
var (
	supportedFiles = set(`environment.yml environment.yaml renv.lock manifest.json description install.r uv.lock
		poetry.lock pyproject.toml requirements.txt runtime.txt .python-version`)
	pythonFiles = regexp.MustCompile(`^(pipfile(\.lock)?|setup\.(py|cfg)|pdm\.lock|pylock.*\.toml|` +
		`.*requi?re?ments?.*\.(txt|in|pip))$`)
	condaFiles  = regexp.MustCompile(`^(pixi\.(toml|lock)|(conda|env|environments?)([-_.].*)?\.ya?ml)$`)
	systemFiles = set("apt.txt packages.txt aptfile")
	rFiles      = regexp.MustCompile(`^(packrat\.lock|pkg\.lock|rproject\.toml|rv\.lock)$`)
	imageFiles  = regexp.MustCompile(`^(dockerfile|containerfile)([-_.].*)?$|\.dockerfile$`)
	assetDirs   = regexp.MustCompile(`(^|/)(assets|static|www|public|node_modules|site-packages|renv)/`)
)

// remedy returns what to do about a dependency file that is not used, or "" for any other file.
func remedy(file string) msg.Text {
	switch name := strings.ToLower(path.Base(file)); {
	case assetDirs.MatchString(file):
		return ""
	case name == "runtime.txt" || name == ".python-version":
		return "Not used, because it is for another app or language, or a nearer file takes precedence."
	case supportedFiles[name]:
		return "Not used. Kiosc reads one dependency file of the app's language, beside the main file or above it. " +
			"If the app needs these packages, list them in that file."
	case pythonFiles.MatchString(name):
		return "Not used. If the app needs these packages, list them in requirements.txt or pyproject.toml."
	case condaFiles.MatchString(name):
		return "Not used. If the app needs these packages, list them in environment.yml."
	case rFiles.MatchString(name):
		return "Not used. To keep these versions, create renv.lock with renv::snapshot()."
	case systemFiles[name]:
		return "Not used, because Kiosc does not install Debian packages. If the app needs these libraries or tools, " +
			"list their Conda packages in environment.yml."
	case imageFiles.MatchString(name):
		return "Not used, because Kiosc does not build images. If the app needs libraries or tools from it, list " +
			"them in environment.yml, or deploy your own image."
	}
	return ""
}

// Unused returns the paths of a folder's dependency files, other than the used ones and Dockerfiles. It goes by their
// names alone.
func Unused(index bundle.Index, used ...string) (paths []string) {
	for _, file := range index {
		if !file.Dir && remedy(file.Path) != "" && !auxiliary(file.Path) && !slices.Contains(used, file.Path) &&
			!imageFiles.MatchString(strings.ToLower(path.Base(file.Path))) {
			paths = append(paths, file.Path)
		}
	}
	return paths
}

// declarations match the content of the files that can also have another purpose.
var declarations = map[string]*regexp.Regexp{
	"description":    regexp.MustCompile(`(?m)^(Depends|Imports|LinkingTo)\s*:`),
	"manifest.json":  regexp.MustCompile(`"appmode"`),
	"pyproject.toml": regexp.MustCompile(`dependencies`),
	"setup.cfg":      regexp.MustCompile(`install_requires`),
}

// mayDeclare reports whether a file can have dependencies. It is true if the file cannot be read.
func (p *planner) mayDeclare(file string) bool {
	pattern := declarations[strings.ToLower(path.Base(file))]
	if pattern == nil {
		return true
	}
	text, ok := p.texts[file]
	if !ok {
		raw, read := p.content(file, maxLock, &p.codeRead)
		if !read {
			return true
		}
		text, _ = decode(raw)
	}
	return pattern.MatchString(text)
}

func (p *planner) warnOfUnused() {
	var remedies []msg.Text
	files := map[msg.Text][]string{}
	for _, file := range p.index {
		text := remedy(file.Path)
		if file.Dir || text == "" || p.settled[file.Path] || len(files[text]) > maxListed || !p.mayDeclare(file.Path) {
			continue
		}
		if files[text] == nil {
			remedies = append(remedies, text)
		}
		files[text] = append(files[text], file.Path)
	}
	for _, text := range remedies {
		p.warnings = append(p.warnings, position{file: list(files[text])}.says(text))
	}
}
