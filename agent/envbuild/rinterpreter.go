package envbuild

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

const (
	// secondaryR is the first choice for a Python plan.
	secondaryR = "4.4"
	// maxRDistance is the number of series by which missing binaries may move R from the plan's choice.
	maxRDistance = 2
	// prohibitive is the cost of what only a Conda requirement can justify. A package without a binary costs 1.
	prohibitive = 10_000
)

// rInterpreter also applies to a Python plan with R packages, such as a Jupyter kernel.
func (b *builder) rInterpreter() environment.Interpreter {
	if b.Plan.Language == environment.R {
		return b.Plan.Interpreter
	}
	return environment.Interpreter{Version: secondaryR}
}

func (b *builder) formerRSeries() string {
	for _, p := range b.previous(environment.Conda) {
		if p.Name == "r-base" {
			return rSeries(p.Version)
		}
	}
	return ""
}

// rVersions returns the versions of R that the plan accepts, newest first.
func (b *builder) rVersions() (versions []string) {
	want := b.rInterpreter()
	for _, r := range b.inForge("r-base") {
		if want.Pinned && rSeries(r.version) == rSeries(want.Version) || !want.Pinned && inRRange(r.version, want.Range) {
			versions = append(versions, r.version)
		}
	}
	slices.SortFunc(versions, func(a, b string) int { return compareRVersions(b, a) })
	return slices.Compact(versions)
}

func (b *builder) newRSolver(series string) *rSolver {
	s := &rSolver{builder: b, sites: newRSites(&b.Plan), series: series, refused: make(map[string]bool),
		interpreter: "r-base " + series + ".*"}
	switch want := b.rInterpreter(); {
	case want.Pinned && slices.Contains(b.rVersions(), want.Version):
		s.interpreter, s.fallback = "r-base =="+want.Version, s.interpreter
	case !want.Pinned && rCondaRange(want.Range) != "":
		s.interpreter += "," + rCondaRange(want.Range)
	}
	return s
}

// chooseR returns the solver for the series of R that needs the fewest source packages. An app keeps its former series.
func (b *builder) chooseR(ctx context.Context) (best *rSolver, _ error) {
	candidates, distances := b.rCandidates()
	if len(candidates) == 0 {
		want := b.rInterpreter()
		return nil, fail(environment.NoInterpreter, "", strings.TrimSpace("R "+cmp.Or(want.Range, want.Version)))
	}
	lowest := math.MaxInt
	for _, series := range candidates {
		s := b.newRSolver(series)
		cost := 2 * prohibitive * s.absentCondaPackages(ctx)
		if len(candidates) == 1 || cost == 0 && series == b.formerRSeries() {
			return s, nil
		}
		if distances[series] > maxRDistance {
			cost += prohibitive
		}
		if _, missing := s.rootBinaries(ctx); cost+missing >= lowest {
			continue
		}
		missing, err := s.settle(ctx) // the index does not show whether a binary's dependencies exist
		if failed, ok := errors.AsType[*failure](err); ok &&
			(failed.Kind == environment.Conflict || failed.Kind == environment.MissingPackage) {
			missing = prohibitive // if this series stays the best, its error recurs
		} else if err != nil {
			return nil, err
		}
		if cost+missing < lowest {
			best, lowest = s, cost+missing
		}
		if lowest == 0 {
			break
		}
	}
	return best, nil
}

// rCandidates returns the acceptable series by their distance from the former one, or else from the plan's.
func (b *builder) rCandidates() (candidates []string, distances map[string]int) {
	for _, version := range b.rVersions() {
		candidates = append(candidates, rSeries(version))
	}
	candidates = slices.Compact(candidates)
	wanted := cmp.Or(b.formerRSeries(), rSeries(b.rInterpreter().Version))
	first := slices.IndexFunc(candidates, func(series string) bool { return compareRVersions(series, wanted) <= 0 })
	if first < 0 {
		first = len(candidates) - 1
	}
	distances = make(map[string]int)
	for i, series := range candidates {
		distances[series] = max(i-first, first-i)
	}
	slices.SortStableFunc(candidates, func(a, b string) int { return distances[a] - distances[b] })
	return candidates, distances
}

// absentCondaPackages counts the Conda requirements that have no build for the series.
func (s *rSolver) absentCondaPackages(ctx context.Context) (count int) {
	required, _ := s.condaSpecs()
	for _, spec := range required {
		if name, limit := splitSpec(spec); !mayMatch(forRSeries(s.releases(ctx, name), s.series), limit) {
			count++
		}
	}
	return count
}

// rootBinaries returns the specs of the plan's packages that have a binary, and the number of the others.
func (s *rSolver) rootBinaries(ctx context.Context) (specs []string, missing int) {
	for _, want := range s.rRequirements() {
		if want.Constraint {
			continue
		}
		if spec := s.binary(ctx, &want); spec != "" {
			specs = append(specs, spec)
		} else {
			missing++
		}
	}
	return specs, missing
}

// settle solves the plan's binaries, and returns the number of packages that have no usable one.
func (s *rSolver) settle(ctx context.Context) (missing int, _ error) {
	for {
		specs, missing := s.rootBinaries(ctx)
		extras := s.extras(func(key string) bool {
			return slices.ContainsFunc(specs, func(spec string) bool { return specName(spec) == "r-"+key })
		})
		if ok, err := s.attempt(ctx, specs, extras); ok || err != nil {
			return missing, err
		}
	}
}
