package envbuild

import (
	"cmp"
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kballard/go-shellquote"

	"kiosc/cluster/environment"
)

// python is the state of the Python part of a build.
type python struct {
	*builder
	wanted environment.Interpreter
	// version is the chosen series of the interpreter, and its exact version after the installation.
	version      string
	requirements []*requirement
	// conflict is what the solver has found between the requirements themselves. It is reported if uv fails, too.
	conflict *failure
	// skipped has the names from the code that have no usable binary.
	skipped []string
	// unreachable has the indexes that have failed once.
	unreachable sync.Map
}

// requirement is a Python requirement with its source.
type requirement struct {
	environment.Requirement
	// conda is the name of the Conda package that provides it, or "" if uv must.
	conda string
}

func (r *requirement) optional() bool { return r.Origin == environment.FromCode }

func (r *requirement) spec() string {
	return condaSpec(environment.Requirement{Name: r.conda, Version: r.Version, Range: r.Range})
}

// portableRange matches the ranges that mean the same to Conda and to Python.
var portableRange = regexp.MustCompile(`^(\s*(==|!=|<=?|>=?|~=)\s*\d[\w.]*\*?\s*(,|$))*$`)

func (b *builder) buildPython(ctx context.Context) error {
	p := &python{builder: b, wanted: b.Plan.Interpreter}
	if b.Plan.Language != environment.Python {
		p.wanted = environment.Interpreter{Version: defaultPython}
	}
	if err := p.chooseInterpreter(ctx); err != nil {
		return err
	}
	if err := p.installBinaries(ctx); err != nil {
		return err
	}
	if b.Plan.Language == environment.Python && !inSeries(p.version, p.wanted.Version) &&
		(p.wanted.Pinned || b.Previous == nil || b.Previous.Version != p.version) {
		b.note(environment.OtherInterpreter, "Python "+p.wanted.Version, "Python "+p.version)
	}
	if err := p.installExtras(ctx); err != nil {
		return err
	}
	if err := p.complete(ctx); err != nil {
		return err
	}
	p.noteSkipped()
	return p.exportImportPaths()
}

// noteSkipped omits the packages that uv has installed for a declared one.
func (p *python) noteSkipped() {
	installed := func(name string) bool { return hasProject(p.frozen.Packages, name) }
	p.note(environment.SkippedPackage, slices.DeleteFunc(p.skipped, installed)...)
}

// applicable returns the plan's requirements whose markers hold, with their sources.
func (p *python) applicable(ctx context.Context) (list []*requirement) {
	version := p.fullVersion()
	for _, r := range p.builder.requirements(environment.Python) {
		if markerHolds(r.Marker, version, "") && !p.comesAgain(r) {
			list = append(list, &requirement{r, p.binaryFor(ctx, r)})
		}
	}
	return list
}

// comesAgain reports whether the code names a package that a declared one has brought from an index, and still does.
// Its Conda binary could have another version.
func (p *python) comesAgain(r environment.Requirement) bool {
	return r.Origin == environment.FromCode && p.KeepAll && hasProject(p.previous(environment.Python), r.Name)
}

func hasProject(list []environment.Package, name string) bool {
	return slices.ContainsFunc(list, func(p environment.Package) bool {
		return p.Ecosystem == environment.Python && p.Name == pythonName(name)
	})
}

// binaryFor returns the Conda package that can stand for a requirement, or "".
func (p *python) binaryFor(ctx context.Context, r environment.Requirement) string {
	if r.URL != "" || r.Repository != "" || len(r.Hashes) > 0 || !portableRange.MatchString(r.Range) {
		return ""
	}
	name := p.condaName(ctx, r.Name)
	if _, restriction := splitSpec((&requirement{r, name}).spec()); name == "" ||
		!mayMatch(p.releases(ctx, name), restriction) {
		return ""
	}
	if r.Origin == environment.FromCode {
		return name
	}
	// Another source would change the version.
	if slices.ContainsFunc(p.previous(environment.Python), func(former environment.Package) bool {
		return former.Name == pythonName(r.Name) && sameVersion(former.Version, cmp.Or(r.Version, former.Version))
	}) {
		return ""
	}
	if !p.hadBinary(name) && p.prefersIndex(ctx, r) {
		return ""
	}
	return name
}

func (p *python) hadBinary(name string) bool {
	return slices.ContainsFunc(p.previous(environment.Conda), func(f environment.Package) bool {
		return f.Name == name
	})
}

// installBinaries installs the interpreter, the Conda requirements, and the Python requirements that have a binary.
func (p *python) installBinaries(ctx context.Context) error {
	p.requirements = p.applicable(ctx)
	s, err := p.solveBinaries(ctx)
	if err != nil {
		return p.explain(ctx, err)
	}
	_, optional := p.condaSpecs()
	for _, spec := range optional {
		if _, ok := s.find(specName(spec)); !ok && p.Plan.Language == environment.Python {
			p.skipped = append(p.skipped, specName(spec))
		}
	}
	p.requirements = slices.DeleteFunc(p.requirements, func(r *requirement) bool {
		if r.optional() && r.conda == "" {
			p.skipped = append(p.skipped, r.Name)
		}
		return r.optional() && r.conda == ""
	})
	interpreter, _ := s.find("python")
	p.version = interpreter.Version
	p.omitOverridden(ctx, s)
	return p.install(ctx, s)
}

// solveBinaries repeats the solver run only if its result changes the requirements.
func (p *python) solveBinaries(ctx context.Context) (solution, error) {
	for searched := p.wanted.Pinned; ; {
		s, err := p.solve(ctx, slices.Concat(p.specs(p.interpreterSpec(p.version))...))
		if u, ok := errors.AsType[*unsolvable](err); ok {
			if !searched && p.searchInterpreter(ctx, u) {
				searched, p.requirements = true, p.applicable(ctx)
				continue
			}
			s, err = p.solveWithout(ctx, u)
		}
		if err != nil || !p.revise(ctx, s) {
			return s, err
		}
	}
}

// specs returns the specs by rank: required ones, plain names, restricted versions, and names from the code.
func (p *python) specs(interpreter string) [][]string {
	required, optional := p.condaSpecs()
	if p.Plan.Language != environment.Python {
		required, optional = nil, nil // they are installed
	}
	ranks := [][]string{append(required, interpreter), nil, nil, optional}
	for _, r := range p.requirements {
		rank := 1
		if r.optional() {
			rank = 3
		} else if r.Version+r.Range != "" {
			rank = 2
		}
		if r.conda != "" && !r.Constraint {
			ranks[rank] = append(ranks[rank], r.spec())
		}
	}
	return ranks
}

// searchInterpreter looks for another version with which the declared requirements have binaries.
func (p *python) searchInterpreter(ctx context.Context, u *unsolvable) bool {
	ranks, oldest := p.specs(""), ""
	for _, spec := range u.specs {
		if _, restriction := splitSpec(spec); specName(spec) == "python" || slices.Contains(ranks[3], spec) {
			continue
		} else if restriction != "" {
			oldest = oldestForPins
		}
		oldest = cmp.Or(oldest, oldestForNames)
	}
	if oldest == "" || !strings.Contains(u.text, "─ python") {
		return false
	}
	// The solver prefers the newest version, so the older ones come first.
	all := p.alternatives(oldest)
	older := slices.DeleteFunc(slices.Clone(all), func(v string) bool { return compareVersions(v, p.version) > 0 })
	for _, series := range slices.CompactFunc([][]string{older, all}, slices.Equal) {
		if len(series) == 0 {
			continue
		}
		if s, err := p.solve(ctx, slices.Concat(p.specs(p.interpreterSpec(series...))[:3]...)); err == nil {
			interpreter, _ := s.find("python")
			p.version = minorOf(interpreter.Version)
			return true
		}
	}
	return false
}

// solveWithout leaves to uv what prevents a solution.
func (p *python) solveWithout(ctx context.Context, u *unsolvable) (solution, error) {
	ranks := p.specs(p.interpreterSpec(p.version))
	var names, subjects []string
	for _, r := range p.requirements {
		if r.conda != "" && !r.optional() && slices.Contains(u.specs, r.spec()) {
			names, subjects = append(names, r.conda), append(subjects, r.String())
		}
	}
	if len(names) > 1 && slices.ContainsFunc(names, u.isDependency) {
		p.conflict = fail(environment.BinaryConflict, u.text, subjects...)
	}
	s, dropped, err := p.solveMost(ctx, ranks[0], ranks[1:]...)
	for _, r := range p.requirements {
		if slices.Contains(dropped, r.spec()) {
			r.conda = ""
		}
	}
	return s, err
}

// revise reports whether the solution has a package that is not the Python package of its name, or that violates a
// constraint. Such a constraint becomes a requirement.
func (p *python) revise(ctx context.Context, s solution) (changed bool) {
	for _, r := range p.requirements {
		if r.Constraint {
			if found, ok := s.find(p.condaName(ctx, r.Name)); ok && s.isPythonPackage(found.Name) {
				r.Constraint = false
				changed = changed || r.conda != "" && !sameVersion(found.Version, r.Version)
			}
		} else if r.conda != "" && renamed(pythonName(r.Name)) == "" && !s.isPythonPackage(r.conda) {
			logf("The Conda package %s is not a Python package", r.conda)
			r.conda, changed = "", true
		}
	}
	return changed
}

// omitOverridden leaves out the dependencies that must come from uv, so that it verifies their hashes and versions.
func (p *python) omitOverridden(ctx context.Context, s solution) {
	for _, r := range p.requirements {
		if r.conda != "" || r.Constraint {
			continue
		}
		found, ok := s.find(p.condaName(ctx, r.Name))
		_, installed := p.conda.installed.find(found.Name)
		differs := r.URL+r.Repository != "" || len(r.Hashes) > 0 ||
			r.Version != "" && !sameVersion(r.Version, found.Version)
		if ok && differs && !installed && s.needsPython(found.Name) && !p.declaredInConda(found.Name) {
			p.conda.replaced = append(p.conda.replaced, pythonName(found.Name))
		}
	}
}

func (p *python) declaredInConda(name string) bool {
	return slices.ContainsFunc(p.builder.requirements(environment.Conda), func(r environment.Requirement) bool {
		return strings.EqualFold(r.Name, name) && r.Version+r.Range+r.Build != ""
	})
}

// installExtras adds what the extras of Conda binaries need. Only their metadata knows that.
func (p *python) installExtras(ctx context.Context) error {
	seen := make(map[string]bool)
	for done := 0; done < len(p.requirements); {
		batch, dists := p.requirements[done:], p.distributions()
		done = len(p.requirements)
		for _, r := range batch {
			if r.conda == "" || r.Constraint {
				continue
			}
			for _, extra := range dists[pythonName(r.Name)].extraRequirements(r.Extras, p.version) {
				added := &requirement{Requirement: extra}
				if added.Origin = r.Origin; !seen[added.String()] {
					seen[added.String()], added.conda = true, p.binaryFor(ctx, added.Requirement)
					p.requirements = append(p.requirements, added)
				}
			}
		}
		if err := p.installAdded(ctx, p.requirements[done:]); err != nil {
			return err
		}
	}
	return nil
}

func (p *python) installAdded(ctx context.Context, added []*requirement) error {
	var specs []string
	for _, r := range added {
		// A declared requirement of the same name decides the source.
		if slices.ContainsFunc(p.requirements, func(other *requirement) bool {
			return other.conda == "" && !other.Constraint && pythonName(other.Name) == pythonName(r.Name)
		}) {
			r.conda = ""
		}
		if r.conda != "" {
			specs = append(specs, r.spec())
		}
	}
	if len(specs) == 0 {
		return nil
	}
	s, dropped, err := p.solveMost(ctx, []string{"python"}, specs)
	if err != nil {
		return p.explain(ctx, err)
	}
	for _, r := range added {
		if slices.Contains(dropped, r.spec()) {
			r.conda = ""
		}
	}
	p.omitOverridden(ctx, s)
	return p.install(ctx, s)
}

func (p *python) exportImportPaths() error {
	if len(p.Plan.ImportPaths) == 0 {
		return nil
	}
	var words []string
	for _, dir := range p.Plan.ImportPaths {
		words = append(words, `"$PWD"`+shellquote.Join(strings.TrimSuffix(path.Clean("/"+dir), "/")))
	}
	return p.export("PYTHONPATH", strings.Join(words, ":")+`"${PYTHONPATH:+:$PYTHONPATH}"`)
}
