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

var spaceAfterOperator = regexp.MustCompile(`([<>=~^])\s+`)

// poetryRange converts Poetry's constraints to PEP 440. That has no alternatives, so they become the range from the
// start of the first to the end of the last.
func poetryRange(constraint string) string {
	choices := strings.FieldsFunc(constraint, func(c rune) bool { return c == '|' })
	if len(choices) < 2 {
		return strings.Join(poetryClauses(constraint), ",")
	}
	slices.SortStableFunc(choices, func(a, b string) int {
		x, _ := parseRelease(strings.TrimLeft(a, "<>=~^ "))
		y, _ := parseRelease(strings.TrimLeft(b, "<>=~^ "))
		return slices.Compare(x[:], y[:])
	})
	var clauses []string
	for _, clause := range poetryClauses(choices[0]) {
		if operator, version := cutOperator(clause); operator == "==" || operator == "~=" {
			clauses = append(clauses, ">="+strings.TrimSuffix(version, ".*"))
		} else if strings.HasPrefix(operator, ">") {
			clauses = append(clauses, clause)
		}
	}
	for _, clause := range poetryClauses(choices[len(choices)-1]) {
		if operator, version := cutOperator(clause); operator == "==" {
			r, n := parseRelease(version)
			clauses = append(clauses, "<"+r.next(n).format(n))
		} else if strings.HasPrefix(operator, "<") {
			clauses = append(clauses, clause)
		}
	}
	return strings.Join(clauses, ",")
}

func poetryClauses(constraint string) (clauses []string) {
	constraint = strings.ReplaceAll(spaceAfterOperator.ReplaceAllString(constraint, "$1"), ",", " ")
	for clause := range strings.FieldsSeq(constraint) {
		operator, version := cutOperator(clause)
		r, n := parseRelease(version)
		switch {
		case version == "*":
		case operator == "^":
			fixed := 1
			for fixed < n && r[fixed-1] == 0 {
				fixed++
			}
			clauses = append(clauses, ">="+version, "<"+r.next(fixed).format(fixed))
		case operator == "~":
			clauses = append(clauses, ">="+version, "<"+r.next(min(n, 2)).format(min(n, 2)))
		case operator == "" || operator == "=":
			clauses = append(clauses, "=="+version)
		default:
			clauses = append(clauses, clause)
		}
	}
	return clauses
}

func poetryMarker(dependency options) string {
	marker := dependency.text("markers")
	if platform := dependency.text("platform"); platform != "" {
		marker = bothMarkers(marker, "sys_platform == '"+platform+"'")
	}
	for clause := range strings.SplitSeq(poetryRange(dependency.text("python")), ",") {
		operator, version := cutOperator(clause)
		variable := "python_version"
		if strings.Count(version, ".") > 1 {
			variable = "python_full_version"
		}
		if clause != "" && len(marker) <= 4*maxValue {
			marker = bothMarkers(marker, variable+" "+operator+" '"+version+"'")
		}
	}
	return marker
}

func (p *planner) poetryDependencies(at position, table map[string]any,
	indexes map[string]string) (direct []environment.Requirement) {
	for _, name := range slices.Sorted(maps.Keys(table)) {
		choices := alternatives(table[name])
		if len(choices) == 0 || !validName(environment.Python, name) {
			p.failSyntax(at, "TOML")
			return nil
		}
		for _, dependency := range choices {
			if name == "python" || dependency["optional"] == true {
				continue
			}
			r := environment.Requirement{Ecosystem: environment.Python, Name: name, Extras: dependency.texts("extras"),
				Marker: poetryMarker(dependency)}
			if !setVersions(&r, poetryRange(dependency.text("version"))) {
				p.fail(at, msg.New("The version of %s is invalid. Correct it.", name))
			}
			setSource(&r, dependency, indexes)
			direct = append(direct, r)
		}
	}
	return direct
}

type poetryFile struct{ File, Hash string }

type poetryPackage struct {
	Name, Version, Category string
	Optional                bool
	Groups                  []string
	Markers                 any
	Files                   []poetryFile
	Dependencies            map[string]any
	Source                  options
}

func (p *planner) readPoetryLock(file string) bool {
	var content struct {
		Package  []poetryPackage
		Metadata struct {
			PythonVersions string                  `toml:"python-versions"`
			Files          map[string][]poetryFile // before Poetry 1.3
		}
	}
	if !p.decodeTOML(file, p.text(file, maxLock), &content) || len(content.Package) == 0 {
		return false
	}
	at, projectFile := position{file: file}, p.find(path.Dir(file), "pyproject.toml")
	p.use(file)
	p.addImportPath(path.Dir(file))
	project := p.useProject(projectFile)
	if project.python() == "" {
		p.limit(at, environment.Python, poetryRange(content.Metadata.PythonVersions))
	}
	l := lock{file: file, projectFile: projectFile, packages: map[string][]lockedPackage{},
		declared: p.dependencies(projectFile, project, nil)}
	for _, entry := range content.Package {
		if entry.Category == "dev" || len(entry.Groups) > 0 && !slices.Contains(entry.Groups, "main") {
			continue
		}
		entry.Files = append(entry.Files, content.Metadata.Files[entry.Name]...)
		l.packages[normalize(entry.Name)] = append(l.packages[normalize(entry.Name)], entry.locked())
		if project.empty() && !entry.Optional {
			l.roots = append(l.roots, edge{name: normalize(entry.Name)})
		}
	}
	for _, r := range l.declared {
		l.roots = append(l.roots, edge{name: normalize(r.Name), extras: r.Extras, marker: r.Marker,
			versions: rangeOf(r)})
	}
	p.addLock(&l)
	return true
}

func (entry *poetryPackage) locked() lockedPackage {
	l := lockedPackage{version: entry.Version}
	switch markers := entry.Markers.(type) {
	case string:
		l.marker = markers
	case map[string]any:
		l.marker = options(markers).text("main")
	}
	if strings.Contains(l.marker, "extra") {
		l.marker = "" // it is about the extras of the project, which have no meaning in a requirement
	}
	for _, file := range entry.Files {
		l.addFile(file.File, file.Hash)
	}
	for _, name := range slices.Sorted(maps.Keys(entry.Dependencies)) {
		for _, dependency := range alternatives(entry.Dependencies[name]) {
			l.needs = append(l.needs, edge{name: normalize(name), marker: poetryMarker(dependency)})
		}
	}
	switch source := entry.Source; source.text("type") {
	case "git":
		l.source = options{"git": source["url"], "subdirectory": source["subdirectory"],
			"rev": cmp.Or(source.text("resolved_reference"), source.text("reference"))}
	case "url", "file":
		l.source = source
	case "directory":
		l.dir = source.text("url")
	case "legacy":
		l.index = source.text("url")
	}
	return l
}
