package derive

import (
	"maps"
	"path"
	"regexp"
	"slices"

	"kiosc/cluster/environment"
)

// lock is what uv.lock and poetry.lock have in common.
type lock struct {
	file, projectFile string
	// packages has several versions of a name if they are for different platforms or versions of Python.
	packages map[string][]lockedPackage
	roots    []edge
	// declared are the dependencies in pyproject.toml, which can be newer than the lock file.
	declared []environment.Requirement
}

type lockedPackage struct {
	version, marker string
	// A package that is not from PyPI has an index, a source for setSource, or a directory in the folder.
	index, dir    string
	source        options
	files, hashes []string
	needs         []edge
}

// edge is a dependency on a locked package.
type edge struct {
	name, marker, versions string
	extras                 []string
}

var otherWheel = regexp.MustCompile(`-(win|macosx|ios|android)[^-]*\.whl$`)

func (l *lockedPackage) addFile(name, hash string) {
	if !otherWheel.MatchString(name) && hash != "" {
		l.files, l.hashes = append(l.files, name), append(l.hashes, hash)
	}
}

func rangeOf(r environment.Requirement) string {
	if r.Version != "" {
		return "==" + r.Version
	}
	return r.Range
}

// addLock adds the direct dependencies as pins, and the packages that they lead to as constraints.
func (p *planner) addLock(l *lock) {
	p.locked[environment.Python] = true
	if l.tooLarge() {
		p.failTooMany(position{file: l.file})
		return
	}
	p.addCommonIndex(l)
	direct := p.addRoots(l)
	certain := l.reachable(func(e edge) bool { return e.marker == "" })
	for _, name := range slices.Sorted(maps.Keys(l.reachable(func(edge) bool { return true }))) {
		versions := l.packages[name]
		if len(versions) == 1 && certain[name] {
			p.noteWheels(name, versions[0].files)
		}
		if direct[name] {
			continue
		}
		if ambiguous(versions) {
			p.warnAmbiguous(l, name)
			continue
		}
		for _, locked := range versions {
			// A constraint cannot say where a package is, so one that PyPI lacks must be requested.
			elsewhere := locked.index != "" && !isPyPI(locked.index) && certain[name]
			p.addLocked(l, &locked, environment.Requirement{Name: name, Marker: locked.marker, Constraint: !elsewhere})
		}
	}
	p.checkFresh(l)
}

func (l *lock) tooLarge() bool {
	for _, versions := range l.packages {
		if len(versions) > maxListed {
			return true
		}
	}
	return max(len(l.packages), len(l.roots), len(l.declared)) > maxRequirements
}

// addCommonIndex recognizes a lock file whose packages are all from one index, which then replaces PyPI.
func (p *planner) addCommonIndex(l *lock) {
	indexes := map[string]bool{}
	for _, versions := range l.packages {
		for _, locked := range versions {
			if locked.index != "" || locked.dir == "" && locked.source == nil {
				indexes[locked.index] = true
			}
		}
	}
	if len(indexes) != 1 || indexes[""] {
		return
	}
	for index := range indexes {
		p.addIndex(position{file: l.file}, "", index, environment.DefaultIndex)
	}
	for _, versions := range l.packages {
		for i := range versions {
			versions[i].index = ""
		}
	}
}

// addRoots returns the names of the direct dependencies, which include those of other projects in the folder.
func (p *planner) addRoots(l *lock) map[string]bool {
	direct := map[string]bool{}
	for i := 0; i < len(l.roots) && p.err == nil; i++ {
		if i > maxRequirements {
			p.failTooMany(position{file: l.file})
		}
		root := l.roots[i]
		versions := l.packages[root.name]
		if len(versions) > 1 {
			versions = slices.DeleteFunc(slices.Clone(versions), func(locked lockedPackage) bool {
				return !satisfiable(locked.version, root.versions)
			})
		}
		if ambiguous(versions) {
			p.warnAmbiguous(l, root.name)
			versions = []lockedPackage{{}}
		}
		for _, locked := range versions {
			if locked.dir != "" && !direct[root.name] {
				l.roots = append(l.roots, locked.needs...)
			}
			p.addLocked(l, &locked, environment.Requirement{Name: root.name, Extras: root.extras,
				Marker: bothMarkers(root.marker, locked.marker)})
		}
		direct[root.name] = true
	}
	return direct
}

func ambiguous(versions []lockedPackage) bool {
	return len(versions) > 1 && slices.ContainsFunc(versions, func(l lockedPackage) bool { return l.marker == "" })
}

func (p *planner) warnAmbiguous(l *lock, name string) {
	if validName(environment.Python, name) {
		p.warnAbout(l.file, name, "The file has several versions of these packages and does not say when each "+
			"applies, so they are not pinned. Generate it again with a current version of the tool.")
	}
}

func (l *lock) reachable(follow func(edge) bool) map[string]bool {
	seen := map[string]bool{}
	for queue := slices.Clone(l.roots); len(queue) > 0; queue = queue[1:] {
		if e := queue[0]; follow(e) && !seen[e.name] {
			seen[e.name] = true
			for _, locked := range l.packages[e.name] {
				queue = append(queue, locked.needs...)
			}
		}
	}
	return seen
}

func (p *planner) addLocked(l *lock, locked *lockedPackage, r environment.Requirement) {
	at := position{file: l.file}
	if locked.dir != "" {
		dir := relative(path.Dir(l.file), locked.dir)
		if !p.isDir(dir) {
			p.fail(at, "The path of a package is not in the folder. Add the package to the folder, or name it by its "+
				"URL.")
			return
		}
		p.addImportPath(dir)
		p.own[key(environment.Python, r.Name)], p.settled[p.find(dir, "pyproject.toml")] = true, true
		return
	}
	r.Ecosystem, r.Version, r.Hashes = environment.Python, locked.version, locked.hashes
	setSource(&r, locked.source, nil)
	if locked.index != "" {
		r.Repository = p.addIndex(at, "", locked.index, environment.ExplicitIndex)
	}
	if r.URL != "" || r.Repository != "" {
		r.Constraint = r.Constraint && r.URL == "" // no index has the package, so it must be requested
		p.addPython(at, r)
	} else {
		p.add(at, r)
	}
}

// checkFresh warns if pyproject.toml has changed since the lock file was written.
func (p *planner) checkFresh(l *lock) {
	for _, r := range l.declared {
		name := normalize(r.Name)
		isRoot := slices.ContainsFunc(l.roots, func(e edge) bool { return e.name == name })
		fits := slices.ContainsFunc(l.packages[name], func(locked lockedPackage) bool {
			return satisfiable(locked.version, rangeOf(r))
		})
		if isRoot && fits || r.Marker != "" && len(l.packages[name]) == 0 || !validName(r.Ecosystem, name) {
			continue
		}
		p.warnAbout(l.file, name, "The lock file does not match pyproject.toml for these packages. Its versions are "+
			"used, and missing packages are added. Run uv lock or poetry lock.")
		if len(l.packages[name]) > 0 {
			r = environment.Requirement{Ecosystem: r.Ecosystem, Name: name, Extras: r.Extras, Marker: r.Marker}
		}
		if !isRoot || len(l.packages[name]) == 0 {
			p.addPython(position{file: l.projectFile}, r)
		}
	}
}
