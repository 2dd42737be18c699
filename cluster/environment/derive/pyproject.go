package derive

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

// pyproject is pyproject.toml.
type pyproject struct {
	Project struct {
		Name           string
		RequiresPython string `toml:"requires-python"`
		Dependencies   []string
		Optional       map[string][]string `toml:"optional-dependencies"`
	}
	Tool tools
}

// inlineScript is the metadata of a script as in PEP 723.
type inlineScript struct {
	RequiresPython string `toml:"requires-python"`
	Dependencies   []string
	Tool           tools
}

type tools struct {
	UV struct {
		Sources map[string]any
		Index   []struct {
			Name, URL         string
			Default, Explicit bool
		}
		IndexURL       string   `toml:"index-url"`
		ExtraIndexURLs []string `toml:"extra-index-url"`
		Constraints    []string `toml:"constraint-dependencies"`
		Overrides      []string `toml:"override-dependencies"`
	}
	Poetry struct {
		Name         string
		Dependencies map[string]any
		Source       []struct{ Name, URL, Priority string }
	}
}

// options is a TOML table whose values have several types.
type options map[string]any

func (o options) text(name string) string {
	text, _ := o[name].(string)
	return text
}

func (o options) texts(name string) (texts []string) {
	values, _ := o[name].([]any)
	for _, value := range values {
		if text, ok := value.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

// alternatives reads a value that is a version, a table or a list of tables.
func alternatives(value any) (tables []options) {
	switch value := value.(type) {
	case string:
		return []options{{"version": value}}
	case map[string]any:
		return []options{value}
	case []any:
		for _, item := range value {
			if t, ok := item.(map[string]any); ok {
				tables = append(tables, t)
			}
		}
	}
	return tables
}

func (p *planner) parsePyproject(file string) *pyproject {
	if p.pyprojects[file] == nil {
		p.pyprojects[file] = &pyproject{}
		if file != "" {
			p.decodeTOML(file, p.text(file, maxDeclaration), p.pyprojects[file])
		}
	}
	return p.pyprojects[file]
}

func (f *pyproject) python() string {
	return cmp.Or(f.Project.RequiresPython, poetryRange(options(f.Tool.Poetry.Dependencies).text("python")))
}

// empty reports whether the file only configures tools, or leaves its dependencies to another file.
func (f *pyproject) empty() bool {
	others := len(f.Tool.Poetry.Dependencies)
	if f.Tool.Poetry.Dependencies["python"] != nil {
		others--
	}
	return len(f.Project.Dependencies)+others == 0
}

func (p *planner) readPyproject(file string) bool {
	if p.parsePyproject(file).empty() {
		return false
	}
	// The members of a uv workspace share the lock file at its top.
	if lock := p.findAbove(path.Dir(file), "uv.lock"); lock == "" || !p.readUVMember(lock, path.Dir(file)) {
		p.addProject(path.Dir(file), nil)
	}
	return true
}

// addProject adds the dependencies of a project in the folder. The project itself is imported from its source.
func (p *planner) addProject(dir string, extras []string) {
	p.addImportPath(dir)
	file := p.find(dir, "pyproject.toml")
	visit := file + " " + strings.Join(extras, " ")
	if file == "" || slices.Contains(p.projects, visit) {
		return
	}
	if p.projects = append(p.projects, visit); len(p.projects) > maxIncludes {
		p.fail(position{file: file}, msg.New("Requirements can include up to %d files. Combine them.", maxIncludes))
		return
	}
	project := p.useProject(file)
	for _, r := range p.dependencies(file, project, extras) {
		p.addPython(position{file: file}, r)
	}
	p.addUVConstraints(position{file: file}, &project.Tool)
}

// useProject takes everything but the dependencies from pyproject.toml.
func (p *planner) useProject(file string) *pyproject {
	project := p.parsePyproject(file)
	if file != "" {
		p.use(file)
		p.limit(position{file: file}, environment.Python, project.python())
		p.own[key(environment.Python, cmp.Or(project.Project.Name, project.Tool.Poetry.Name))] = true
	}
	return project
}

func (p *planner) addImportPath(dir string) {
	if src := path.Join(dir, "src"); len(p.below(src, ".py")) > 0 {
		dir = src
	}
	if slices.Contains(p.plan.ImportPaths, dir) {
		return
	}
	if !importPath.MatchString(dir) || len(p.plan.ImportPaths) >= maxIncludes {
		p.fail(position{file: dir}, msg.New("A folder can have up to %d Python projects, whose paths have only "+
			"letters, digits, spaces and . _ + - Rename or combine them.", maxIncludes))
		return
	}
	p.plan.ImportPaths = append(p.plan.ImportPaths, dir)
}

var importPath = regexp.MustCompile(`^[\pL\pN_.][\pL\pN_ ./+-]*$`)

// dependencies returns the direct dependencies of a project, without its development groups.
func (p *planner) dependencies(file string, project *pyproject, extras []string) (direct []environment.Requirement) {
	at := position{file: file}
	indexes := p.addIndexes(at, &project.Tool)
	entries := project.Project.Dependencies
	for _, extra := range extras {
		entries = slices.Concat(entries, project.Project.Optional[extra])
	}
	if len(project.Project.Dependencies) == 0 {
		direct = p.poetryDependencies(at, project.Tool.Poetry.Dependencies, indexes)
	}
	// Poetry's table can add sources to the standard list, as uv's does.
	sources := map[string][]options{}
	for _, table := range []map[string]any{project.Tool.Poetry.Dependencies, project.Tool.UV.Sources} {
		for _, name := range slices.Sorted(maps.Keys(table)) {
			sources[normalize(name)] = alternatives(table[name])
		}
	}
	for _, entry := range entries {
		if r, ok := p.parse(at, entry); ok {
			direct = append(direct, p.withSources(r, sources[normalize(r.Name)], indexes)...)
		}
	}
	return direct
}

// withSources returns a requirement for each of its sources that can apply on Linux.
func (p *planner) withSources(r environment.Requirement, sources []options,
	indexes map[string]string) (variants []environment.Requirement) {
	for _, source := range sources {
		if source["extra"] != nil || source["group"] != nil || otherPlatform.MatchString(source.text("marker")) {
			continue
		}
		variant := r
		variant.Marker = bothMarkers(r.Marker, source.text("marker"))
		if source["workspace"] == true {
			source = options{"path": p.workspaceMember(r.Name)}
		}
		setSource(&variant, source, indexes)
		variants = append(variants, variant)
	}
	if len(variants) == 0 {
		return []environment.Requirement{r}
	}
	return variants
}

var otherPlatform = regexp.MustCompile(`^\w+\s*(==\s*['"](?i:win32|windows|darwin)|!=\s*['"](?i:linux))['"]$`)

// workspaceMember returns the directory of the project with a name, or a path that does not exist.
func (p *planner) workspaceMember(name string) string {
	for _, file := range p.named["pyproject.toml"] {
		if !auxiliary(file) && normalize(p.parsePyproject(file).Project.Name) == normalize(name) {
			return path.Dir(file)
		}
	}
	return "/"
}

// setSource applies a source of uv or Poetry, which use the same keys.
func setSource(r *environment.Requirement, source options, indexes map[string]string) {
	r.Repository = indexes[cmp.Or(source.text("index"), source.text("source"))]
	location := cmp.Or(source.text("url"), source.text("path"))
	if git := source.text("git"); git != "" {
		location = "git+" + strings.TrimPrefix(git, "git+")
		if !strings.Contains(git, "://") {
			location = "git+ssh://" + git
		}
		if revision := cmp.Or(source.text("rev"), source.text("tag"), source.text("branch")); revision != "" {
			location += "@" + revision
		}
	}
	if location == "" {
		return
	}
	if dir := source.text("subdirectory"); dir != "" {
		location += "#subdirectory=" + dir
	}
	r.URL, r.Version, r.Range = location, "", ""
}

// addIndexes returns the plan's names of the indexes by their names in the file.
func (p *planner) addIndexes(at position, t *tools) map[string]string {
	indexes := map[string]string{}
	for _, index := range t.UV.Index {
		var role environment.Role
		if index.Explicit {
			role = environment.ExplicitIndex
		} else if index.Default {
			role = environment.DefaultIndex
		}
		indexes[index.Name] = p.addIndex(at, index.Name, index.URL, role)
	}
	if t.UV.IndexURL != "" {
		p.addIndex(at, "", t.UV.IndexURL, environment.DefaultIndex)
	}
	for _, address := range t.UV.ExtraIndexURLs {
		p.addIndex(at, "", address, "")
	}
	roles := map[string]environment.Role{"explicit": environment.ExplicitIndex, "default": environment.DefaultIndex}
	for _, source := range t.Poetry.Source {
		if source.URL != "" {
			indexes[source.Name] = p.addIndex(at, source.Name, source.URL, roles[source.Priority])
		}
	}
	delete(indexes, "")
	return indexes
}

func (p *planner) addUVConstraints(at position, t *tools) {
	for _, entry := range t.UV.Constraints {
		if r, ok := p.parse(at, entry); ok {
			r.Constraint = true
			p.addPython(at, r)
		}
	}
	if len(t.UV.Overrides) > 0 {
		p.warn(at, "The override-dependencies are not used. Change the dependencies themselves.")
	}
}

var (
	inlineBlock   = regexp.MustCompile(`(?m)^# /// script[ \t]*\n((?:#(?:[ \t].*)?\n)*?)# ///[ \t]*$`)
	commentPrefix = regexp.MustCompile(`(?m)^# ?`)
)

func (p *planner) inlineMetadata() (script inlineScript, ok bool) {
	if extension(p.main) != ".py" {
		return script, false
	}
	code := p.code(p.main).python
	match := inlineBlock.FindStringSubmatchIndex(code)
	if match == nil {
		return script, false
	}
	// The empty lines give a syntax error its line number in the script.
	text := strings.Repeat("\n", strings.Count(code[:match[2]], "\n")) +
		commentPrefix.ReplaceAllString(code[match[2]:match[3]], "")
	ok = p.decodeTOML(p.main, text, &script)
	return script, ok
}

func (p *planner) readInlineMetadata() bool {
	script, ok := p.inlineMetadata()
	if !ok || len(script.Dependencies) == 0 {
		return false
	}
	at := position{file: p.main}
	p.use(p.main)
	p.limit(at, environment.Python, script.RequiresPython)
	project := &pyproject{Tool: script.Tool}
	project.Project.Dependencies = script.Dependencies
	for _, r := range p.dependencies(p.main, project, nil) {
		p.addPython(at, r)
	}
	p.addUVConstraints(at, &script.Tool)
	return true
}
