package envbuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// maxRRounds is far more than real dependencies need. Most rounds do not run the solver.
const maxRRounds = 100

// rChoice is either the spec of a binary or a source package.
type rChoice struct {
	binary string
	source *rSource
}

// rChoices are by key, which is a package's name in lowercase.
type rChoices map[string]rChoice

type rFetched struct {
	source *rSource
	err    error
}

// rSelection decides between binary and source for each package. It never searches among versions: a package gets its
// pin, its former version or the newest that fits, and the solver does the rest. Since the solver's result and the
// dependencies of sources affect the decisions, they are repeated until nothing changes.
type rSelection struct {
	*rSolver
	fetcher *rFetcher
	roots   []environment.Requirement
	// wants has what the plan and the source packages ask of a package. Entries only become stricter.
	wants   map[string]environment.Requirement
	changed bool
	fetched map[string]rFetched
	stubs   map[string]bool
	// binaryNeeds has the dependencies of each source package's binary.
	binaryNeeds map[string][]string

	chosen rChoices
	// skipped has the cause for each optional package that is not installed, by name.
	skipped map[string]error
}

func (b *builder) rRequirements() []environment.Requirement {
	return slices.DeleteFunc(b.requirements(environment.R), func(r environment.Requirement) bool {
		return slices.Contains(rBasePackages, r.Name)
	})
}

func newRSelection(ctx context.Context, solver *rSolver) *rSelection {
	s := &rSelection{rSolver: solver, wants: make(map[string]environment.Requirement),
		fetched: make(map[string]rFetched), stubs: make(map[string]bool), binaryNeeds: make(map[string][]string)}
	versions := s.rVersions()
	i := slices.Index(versions, s.rInterpreter().Version)
	if i < 0 || !s.rInterpreter().Pinned {
		i = slices.IndexFunc(versions, func(v string) bool { return rSeries(v) == s.series })
	}
	s.fetcher = s.newRFetcher(ctx, versions[i])
	for _, want := range s.rRequirements() {
		key := strings.ToLower(want.Name)
		if other, ok := s.wants[key]; !ok || other.Origin == environment.FromCode || rRemoteOf(&want) != nil {
			s.wants[key] = want
		}
		if !want.Constraint {
			s.roots = append(s.roots, want)
		}
	}
	return s
}

// resolve returns the Conda packages to install. They lack those that a source package replaces.
func (s *rSelection) resolve(ctx context.Context) (solution, error) {
	for range maxRRounds {
		s.changed = false
		if err := s.chooseAll(ctx); s.changed {
			continue
		} else if err != nil {
			return nil, err
		}
		libraries, err := s.libraries(ctx)
		if err != nil {
			return nil, err
		}
		var binaries []string
		for _, choice := range s.chosen {
			if choice.binary != "" {
				binaries = append(binaries, choice.binary)
			}
		}
		before := s.lastSpecs
		extras := append(s.extras(func(key string) bool { return s.chosen[key] != rChoice{} }), libraries...)
		if ok, err := s.attempt(ctx, binaries, extras); err != nil {
			return nil, err
		} else if ok && slices.Equal(before, s.lastSpecs) {
			return slices.DeleteFunc(slices.Clone(s.last), func(r record) bool {
				key, isR := rKey(r.Name)
				return isR && s.chosen[key].source != nil
			}), nil
		}
	}
	return nil, errors.New("selecting R packages: the choice between binaries and sources does not settle")
}

// chooseAll reports all missing packages at once, because a deployment for each would take long.
func (s *rSelection) chooseAll(ctx context.Context) error {
	s.chosen, s.skipped = make(rChoices), make(map[string]error)
	for _, r := range s.last {
		if key, _ := rKey(r.Name); isDataStub(r) {
			s.stubs[key] = true
		}
	}
	var missing, details []string
	for _, root := range s.roots {
		added := maps.Clone(s.chosen)
		err := s.choose(ctx, root.Name, added)
		failed, explained := errors.AsType[*failure](err)
		switch {
		case err == nil:
			s.chosen = added
		case explained && s.optional(&root):
			s.skipped[root.Name] = err
		case explained && failed.Kind == environment.MissingPackage:
			missing, details = append(missing, failed.Subjects...), append(details, failed.Detail)
		default:
			return err
		}
	}
	if slices.Sort(missing); len(missing) > 0 {
		return fail(environment.MissingPackage, strings.Join(slices.Compact(details), "\n"), slices.Compact(missing)...)
	}
	required, _ := s.condaSpecs()
	extras := s.extras(func(key string) bool { return s.chosen[key] != rChoice{} })
	return s.chooseBelow(ctx, slices.Concat(required, extras), s.chosen, make(map[string]bool))
}

// optional reports whether the build may succeed without a package.
func (s *rSelection) optional(root *environment.Requirement) bool {
	return root.Origin == environment.FromCode && (!s.KeepAll || s.formerVersion(root.Name) == "")
}

// formerVersion returns the version of a package in the former environment, whether it was a binary or not.
func (s *rSelection) formerVersion(name string) string {
	for _, p := range s.previous(environment.Conda) {
		if key, ok := rKey(p.Name); ok && strings.EqualFold(key, name) {
			return p.Version
		}
	}
	return s.formerSource(name).Version
}

func (s *rSelection) formerSource(name string) environment.Package {
	for _, p := range s.previous(environment.R) {
		if strings.EqualFold(p.Name, name) {
			return p
		}
	}
	return environment.Package{}
}

// choose adds a package and the dependencies that the solver must not select freely.
func (s *rSelection) choose(ctx context.Context, name string, chosen rChoices) error {
	key := strings.ToLower(name)
	if _, ok := chosen[key]; ok {
		return nil
	}
	want := s.wants[key]
	want.Name = cmp.Or(want.Name, name)
	choice, err := s.keepOrPick(ctx, want)
	if err != nil {
		return err
	}
	if choice.source == nil {
		chosen[key] = choice
		r, _ := s.last.find(specName(choice.binary))
		return s.chooseBelow(ctx, r.Depends, chosen, make(map[string]bool))
	}
	if actual := strings.ToLower(choice.source.name()); actual != key { // a Git repository with another name
		if known := s.wants[actual]; rRemoteOf(&known) == nil {
			s.wants[actual], s.changed = want, true
		}
		key = actual
	}
	chosen[key] = choice
	needs, remotes := choice.source.needs(), choice.source.remotes()
	delete(needs, "R")
	for _, need := range slices.Sorted(maps.Keys(needs)) {
		s.restrict(need, needs[need], remotes[need], rRemoteOf(&want) != nil)
		if err := s.choose(ctx, need, chosen); err != nil {
			if failed, ok := errors.AsType[*failure](err); ok && failed.Detail == "" {
				failed.Detail = choice.source.String() + " needs " + need + "."
			}
			return err
		}
	}
	return nil
}

// restrict records what a source package asks of a dependency. A pin stays, and R reports a conflict with it. The field
// Remotes counts only in packages that are remotes themselves, as in R's own tools.
func (s *rSelection) restrict(name, limits string, remote map[string]string, fromRemote bool) {
	key := strings.ToLower(name)
	want := s.wants[key]
	if want.Version != "" || rRemoteOf(&want) != nil {
		return
	}
	before := want.Range
	for limit := range strings.SplitSeq(limits, ",") {
		want.Range = joinRRanges(want.Range, limit)
	}
	if fromRemote && remote != nil {
		want.Remote, s.changed = remote, true
	}
	s.wants[key], s.changed = want, s.changed || want.Range != before
}

// chooseBelow follows the dependencies of binaries in the last solution to data stubs, pins and former source packages.
func (s *rSelection) chooseBelow(ctx context.Context, specs []string, chosen rChoices, seen map[string]bool) error {
	for _, spec := range specs {
		r, _ := s.last.find(specName(spec))
		key, isR := rKey(r.Name)
		if !isR || seen[key] {
			continue
		}
		seen[key] = true
		var err error
		if former := s.formerSource(key); s.stubs[key] || s.wants[key].Constraint || former.Name != "" {
			err = s.choose(ctx, cmp.Or(former.Name, key), chosen)
		} else {
			err = s.chooseBelow(ctx, r.Depends, chosen, seen)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// keepOrPick prefers the version of a former source package. The solver keeps those of former binaries.
func (s *rSelection) keepOrPick(ctx context.Context, want environment.Requirement) (rChoice, error) {
	former := s.formerSource(want.Name)
	if want.Version == "" && rRemoteOf(&want) == nil && former.Name != "" && inRRange(former.Version, want.Range) {
		kept := want
		kept.Version = former.Version
		choice, err := s.pick(ctx, kept)
		if failed, ok := errors.AsType[*failure](err); ok && s.KeepAll && failed.Kind == environment.MissingPackage {
			return choice, fail(environment.CannotKeep, "", former.Name+" "+former.Version)
		} else if err == nil || s.KeepAll {
			return choice, err
		}
	}
	return s.pick(ctx, want)
}

func (s *rSelection) pick(ctx context.Context, want environment.Requirement) (rChoice, error) {
	if s.stubs[strings.ToLower(want.Name)] {
		want.Repository = cmp.Or(want.Repository, bioconductorName)
	} else if spec := s.declaredBinary(&want); spec != "" {
		return rChoice{binary: spec}, nil
	} else if spec := s.binary(ctx, &want); spec != "" {
		return rChoice{binary: spec}, nil
	}
	if !rNamePattern.MatchString(want.Name) && rRemoteOf(&want) == nil ||
		want.Version != "" && !rVersionPattern.MatchString(want.Version) {
		return rChoice{}, fail(environment.MissingPackage, "", rSubject(&want))
	}
	result, ok := s.fetched[rFetchID(&want)]
	if !ok {
		result.source, result.err = s.fetcher.fetch(ctx, &want)
		if result.err == nil {
			result.err = s.fetcher.checkInterpreter(result.source.rDescription)
		}
		s.fetched[rFetchID(&want)] = result
	}
	return rChoice{source: result.source}, result.err
}

// declaredBinary returns the plan's Conda requirement for a package, whose pin no source package may override.
func (s *rSelection) declaredBinary(want *environment.Requirement) string {
	required, _ := s.condaSpecs()
	for _, spec := range required {
		if key, ok := rKey(specName(spec)); ok && strings.EqualFold(key, want.Name) && want.Version == "" &&
			s.sites.public(want) {
			return spec
		}
	}
	return ""
}

func rFetchID(want *environment.Requirement) string {
	return fmt.Sprintf("%q", []any{want.Name, want.Version, want.Range, want.Repository, want.URL, want.Remote})
}

// sources returns the chosen source packages, sorted by name.
func (s *rSelection) sources() (list []*rSource) {
	for _, key := range slices.Sorted(maps.Keys(s.chosen)) {
		if source := s.chosen[key].source; source != nil {
			list = append(list, source)
		}
	}
	return list
}

// libraries returns the Conda packages that the source packages need.
func (s *rSelection) libraries(ctx context.Context) (names []string, _ error) {
	var unknown []string
	for _, source := range s.sources() {
		key := strings.ToLower(source.name())
		if _, known := s.binaryNeeds[key]; !known && !s.stubs[key] && source.compiles() {
			unknown, s.binaryNeeds[key] = append(unknown, key), nil
		}
	}
	depends, err := s.binaryDepends(ctx, unknown)
	maps.Copy(s.binaryNeeds, depends)
	for _, source := range s.sources() {
		names = append(names, s.librariesOf(source)...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return len(s.inForge(name)) == 0 }), err
}

func (s *rSelection) librariesOf(source *rSource) []string {
	return rLibraries(source.rDescription, s.binaryNeeds[strings.ToLower(source.name())])
}
