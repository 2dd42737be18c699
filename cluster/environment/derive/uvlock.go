package derive

import (
	"cmp"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

type uvDependency struct {
	Name, Version, Marker string
	Extra                 []string
}

type uvFile struct{ URL, Filename, Hash string }

type uvPackage struct {
	Name, Version string
	Source        options
	Markers       []string `toml:"resolution-markers"`
	Dependencies  []uvDependency
	Optional      map[string][]uvDependency `toml:"optional-dependencies"`
	Sdist         uvFile
	Wheels        []uvFile
}

func (p *planner) readUVLock(file string) bool { return p.readUVMember(file, path.Dir(file)) }

// readUVMember reports whether the lock file has dependencies for the project in a directory.
func (p *planner) readUVMember(file, dir string) bool {
	var content struct {
		Version        int
		RequiresPython string `toml:"requires-python"`
		Package        []uvPackage
	}
	at := position{file: file}
	if !p.decodeTOML(file, p.text(file, maxLock), &content) {
		return false
	}
	if content.Version > 1 {
		p.fail(at, "This version of the lock format is not supported. Replace the file with requirements.txt from: "+
			"uv export --no-dev")
	}
	l := lock{file: file, projectFile: p.find(dir, "pyproject.toml"), packages: map[string][]lockedPackage{}}
	for _, entry := range content.Package {
		locked := entry.locked()
		l.packages[normalize(entry.Name)] = append(l.packages[normalize(entry.Name)], locked)
		if locked.dir != "" && relative(path.Dir(file), locked.dir) == dir {
			l.roots = uvEdges(entry.Dependencies)
		}
	}
	if len(l.roots) == 0 {
		return false
	}
	p.use(file)
	p.addImportPath(dir)
	p.limit(at, environment.Python, content.RequiresPython)
	l.declared = p.dependencies(l.projectFile, p.useProject(l.projectFile), nil)
	p.addLock(&l)
	return true
}

func uvEdges(dependencies []uvDependency) (edges []edge) {
	for _, d := range dependencies {
		edges = append(edges, edge{name: normalize(d.Name), marker: d.Marker, extras: d.Extra,
			versions: rangeOf(environment.Requirement{Version: d.Version})})
	}
	return edges
}

func (entry *uvPackage) locked() lockedPackage {
	source := entry.Source
	l := lockedPackage{version: entry.Version, needs: uvEdges(entry.Dependencies), index: source.text("registry"),
		dir: cmp.Or(source.text("virtual"), source.text("editable"), source.text("directory")), source: source}
	if len(entry.Markers) == 1 {
		l.marker = entry.Markers[0]
	} else if len(entry.Markers) > 1 {
		l.marker = "(" + strings.Join(entry.Markers, ") or (") + ")"
	}
	for _, file := range append(entry.Wheels, entry.Sdist) {
		l.addFile(cmp.Or(file.URL, file.Filename), file.Hash)
	}
	for _, extra := range slices.Sorted(maps.Keys(entry.Optional)) {
		for _, e := range uvEdges(entry.Optional[extra]) {
			if l.dir == "" { // the dependencies of a project in the folder become requirements, but not its extras
				l.needs = append(l.needs, edge{name: e.name, marker: "extra"})
			}
		}
	}
	// A Git source has the form URL?branch=main&subdirectory=dir#COMMIT.
	if git := source.text("git"); git != "" {
		git, commit, _ := strings.Cut(git, "#")
		git, query, _ := strings.Cut(git, "?")
		values, _ := url.ParseQuery(query)
		l.source = options{"git": git, "rev": commit, "subdirectory": values.Get("subdirectory")}
	}
	return l
}
