package envbuild

import (
	"cmp"
	"context"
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
func (b *builder) chooseR(ctx context.Context) (*rSolver, error) {
	candidates, costs := b.rCandidates(ctx)
	switch {
	case len(candidates) == 0:
		want := b.rInterpreter()
		return nil, fail(environment.NoInterpreter, "", strings.TrimSpace("R "+cmp.Or(want.Range, want.Version)))
	case len(candidates) == 1 || b.formerRSeries() == candidates[0].series:
		return candidates[0], nil
	}
	best := candidates[0]
	for i, s := range candidates[:min(len(candidates), maxRDistance+1)] {
		if i > 0 && costs[s] >= costs[best] {
			break
		}
		// The index does not show whether a binary's dependencies exist.
		_, absent := s.rootBinaries(ctx)
		missing, err := s.settle(ctx)
		if err != nil {
			missing = prohibitive // if this series stays the best, its error recurs
		}
		if costs[s] += missing - absent; costs[s] < costs[best] {
			best = s
		}
	}
	return best, nil
}

// rCandidates returns a solver for each acceptable series, best first.
func (b *builder) rCandidates(ctx context.Context) (candidates []*rSolver, costs map[*rSolver]int) {
	var all []string
	for _, version := range b.rVersions() {
		all = append(all, rSeries(version))
	}
	all = slices.Compact(all)
	first := slices.IndexFunc(all, func(s string) bool {
		return compareRVersions(s, rSeries(b.rInterpreter().Version)) <= 0
	})
	if first < 0 {
		first = len(all) - 1
	}
	costs, distances := make(map[*rSolver]int), make(map[*rSolver]int)
	for i, series := range all {
		s := b.newRSolver(series)
		candidates, distances[s] = append(candidates, s), max(i-first, first-i)
		_, costs[s] = s.rootBinaries(ctx)
		if b.formerRSeries() == series {
			costs[s] = -1
		} else if distances[s] > maxRDistance {
			costs[s] += prohibitive
		}
		required, _ := b.condaSpecs()
		for _, spec := range required {
			if name, limit := splitSpec(spec); !mayMatch(forRSeries(b.releases(ctx, name), series), limit) {
				costs[s] += 2 * prohibitive
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b *rSolver) int {
		return cmp.Or(costs[a]-costs[b], distances[a]-distances[b])
	})
	return candidates, costs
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
