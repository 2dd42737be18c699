package envbuild

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

var (
	// rBuildSeries matches the builds for a series of R, such as r44h0a1b2c3_0, r351_0 and r3.4.1_0.
	rBuildSeries = regexp.MustCompile(`^r(\d)\.?(\d)`)
	// innocent matches what the solver's explanation names only because something else conflicts with it.
	innocent = regexp.MustCompile(`(?m)^ {0,4}[├└]─ (?:\S+::)?([\w.+-]+) .*(?:can be installed|is installable)`)
)

// rKey returns the lowercase R name of a Conda package.
func rKey(condaName string) (key string, ok bool) {
	if key, ok = strings.CutPrefix(condaName, "r-"); ok {
		return key, key != "base"
	}
	key, ok = strings.CutPrefix(condaName, "bioconductor-")
	return key, ok && key != "data-packages"
}

// isDataStub reports whether a package is one of Bioconda's scripts that download a data package after the
// installation. They would ignore the site's mirror, so the source is installed instead.
func isDataStub(r record) bool {
	_, isR := rKey(r.Name)
	downloads := slices.ContainsFunc(r.Depends, func(spec string) bool {
		return slices.Contains([]string{"bioconductor-data-packages", "curl", "wget"}, specName(spec))
	})
	compiled := slices.ContainsFunc(r.Depends, func(spec string) bool { return strings.HasPrefix(spec, "libgcc") })
	return isR && strings.HasPrefix(r.Name, "bioconductor-") && downloads && !compiled
}

func forRSeries(releases []release, series string) []release {
	return slices.DeleteFunc(releases, func(r release) bool {
		m := rBuildSeries.FindStringSubmatch(r.build)
		return m != nil && m[1]+"."+m[2] != series
	})
}

// rSolver selects the Conda packages for one series of R.
type rSolver struct {
	*builder
	sites  *rSites
	series string
	// interpreter is the spec of r-base, and fallback the one to use if that cannot be installed.
	interpreter, fallback string
	// refused has the specs that the solver has rejected.
	refused map[string]bool
	// last is the solution for lastSpecs.
	last      solution
	lastSpecs []string
}

// binary returns the spec of a binary that satisfies a requirement, or an empty string.
func (s *rSolver) binary(ctx context.Context, want *environment.Requirement) string {
	if !s.sites.public(want) {
		return ""
	}
	prefixes := []string{"r-", "bioconductor-"}
	if want.Repository == bioconductorName {
		prefixes = prefixes[1:]
	} else if want.Repository == cranName && want.Version != "" {
		prefixes = prefixes[:1]
	}
	for _, start := range prefixes {
		name := start + strings.ToLower(want.Name)
		releases := forRSeries(s.releases(ctx, name), s.series)
		i := slices.IndexFunc(releases, func(r release) bool { return rAccepts(want, r.version) })
		if i < 0 {
			continue
		}
		spec := strings.TrimSpace(name + " " + rCondaRange(want.Range))
		if want.Version != "" {
			spec = name + " ==" + releases[i].version
		}
		if !s.refused[spec] {
			return spec
		}
	}
	return ""
}

func rCondaRange(limits string) string {
	var list []string
	for _, limit := range rLimits(limits) {
		list = append(list, limit[0]+strings.ReplaceAll(limit[1], "-", "_"))
	}
	return strings.Join(list, ",")
}

// extras returns the specs that are useful, but never worth a failure or a compilation.
func (s *rSolver) extras(chosen func(key string) bool) []string {
	_, specs := s.condaSpecs()
	for _, name := range rRecommended {
		if key := strings.ToLower(name); !chosen(key) && len(forRSeries(s.inForge("r-"+key), s.series)) > 0 {
			specs = append(specs, "r-"+key)
		}
	}
	return specs
}

// attempt runs the solver once, unless last is the result. If ok is false, it has refused some specs: all that the
// solver blames at once, so that a long lock file needs few runs.
func (s *rSolver) attempt(ctx context.Context, binaries, extras []string) (ok bool, _ error) {
	required, _ := s.condaSpecs()
	extras = slices.DeleteFunc(slices.Clone(extras), func(spec string) bool { return s.refused[spec] })
	specs := slices.Concat([]string{s.interpreter}, required, binaries, extras)
	slices.Sort(specs[1:])
	if specs = slices.Compact(specs); slices.Equal(specs, s.lastSpecs) {
		return true, nil
	}
	solved, err := s.solve(ctx, specs)
	if err == nil {
		s.last, s.lastSpecs = solved, specs
		return true, nil
	}
	u, unsolved := errors.AsType[*unsolvable](err)
	if !unsolved {
		return false, err
	}
	drop := culprits(u, required, binaries, extras)
	if len(drop) == 0 && s.fallback != "" {
		s.interpreter, s.fallback = s.fallback, ""
		clear(s.refused)
		return false, nil
	}
	if len(drop) == 0 {
		return false, s.explain(ctx, err)
	}
	logf("No compatible Conda binary for R %s: %s", s.series, strings.Join(drop, ", "))
	for _, spec := range drop {
		s.refused[spec] = true
	}
	return false, nil
}

// culprits returns the specs to give up, preferring extras and what cannot be installed at all.
func culprits(u *unsolvable, required, binaries, extras []string) []string {
	excused := make(map[string]bool)
	for _, m := range innocent.FindAllStringSubmatch(u.text, -1) {
		excused[m[1]] = true
	}
	var guilty, blamedExtras, blamedBinaries []string
	for _, spec := range u.specs {
		switch {
		case slices.Contains(required, spec):
		case slices.Contains(binaries, spec):
			blamedBinaries = append(blamedBinaries, spec)
			if !excused[specName(spec)] {
				guilty = append(guilty, spec)
			}
		case slices.Contains(extras, spec):
			blamedExtras = append(blamedExtras, spec)
		}
	}
	for _, list := range [][]string{blamedExtras, guilty, blamedBinaries} {
		if len(list) > 0 {
			return list
		}
	}
	return nil
}

// binaryDepends returns the dependencies of any binaries of these packages, which name their system libraries.
func (s *rSolver) binaryDepends(ctx context.Context, keys []string) (map[string][]string, error) {
	names := make(map[string]string)
	for _, key := range keys {
		if spec := s.binary(ctx, &environment.Requirement{Name: key}); spec != "" {
			names[spec] = key
		}
	}
	depends := make(map[string][]string)
	if len(names) == 0 {
		return depends, nil
	}
	solved, _, err := s.solveMost(ctx, []string{"r-base " + s.series + ".*"}, slices.Sorted(maps.Keys(names)))
	if _, unsolved := errors.AsType[*unsolvable](err); err != nil && !unsolved {
		return nil, err
	}
	for _, r := range solved {
		if key, ok := names[r.Name]; ok {
			depends[key] = r.Depends
		}
	}
	return depends, nil
}
