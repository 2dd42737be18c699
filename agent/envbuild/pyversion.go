package envbuild

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"kiosc/cluster/environment"
)

const (
	// defaultPython is for the Python packages of an R app.
	defaultPython = "3.12"
	// oldestForPins and oldestForNames limit the search for an interpreter with binaries. An abandoned Conda package
	// without a version restriction is no reason for an interpreter as old as an old pin needs.
	oldestForPins  = "3.7"
	oldestForNames = "3.10"

	indexRequests = 8
)

var (
	finalVersion = regexp.MustCompile(`^3\.\d+\.\d+$`)
	wheelName    = regexp.MustCompile(`-(\d[\w.!+]*)(?:-\d\w*)?-((?:cp|py)[\w.]+)-(\w+)-([\w.]+)\.whl`)
)

// interpreters returns the available versions of Python in the plan's range, the newest first.
func (p *python) interpreters() (versions []string) {
	for _, r := range p.inForge("python") {
		if finalVersion.MatchString(r.version) && inRange(r.version, p.wanted.Range) {
			versions = append(versions, r.version)
		}
	}
	slices.SortFunc(versions, func(a, b string) int { return compareVersions(b, a) })
	return slices.Compact(versions)
}

// alternatives returns the minor versions from oldest on, the nearest to the chosen one first.
func (p *python) alternatives(oldest string) (minors []string) {
	for _, version := range p.interpreters() {
		if compareVersions(version, oldest) >= 0 {
			minors = append(minors, minorOf(version))
		}
	}
	minors = slices.Compact(minors)
	distance := func(minor string) int {
		d := minorNumber(minor) - minorNumber(p.version)
		return max(d, -d)
	}
	slices.SortStableFunc(minors, func(a, b string) int { return distance(a) - distance(b) })
	return minors
}

func minorNumber(version string) int {
	n, _ := strconv.Atoi(strings.TrimPrefix(minorOf(version), "3."))
	return n
}

// chooseInterpreter sets the version to try first.
func (p *python) chooseInterpreter(ctx context.Context) error {
	if r, ok := p.conda.installed.find("python"); ok {
		p.version, p.wanted = r.Version, environment.Interpreter{Version: r.Version, Pinned: true}
		return nil
	}
	available := func(version string) bool { return mayMatch(p.inForge("python"), version+".*") }
	if p.version = p.wanted.Version; !available(p.version) {
		p.version = minorOf(p.version)
	}
	if p.wanted.Pinned {
		if !available(p.version) {
			return fail(environment.NoInterpreter, "", "Python "+p.wanted.Version)
		}
		return nil
	}
	for _, former := range p.previous(environment.Conda) {
		if former.Name == "python" && inRange(former.Version, p.wanted.Range) {
			p.version = minorOf(former.Version)
		}
	}
	if !slices.ContainsFunc(p.interpreters(), func(v string) bool { return inSeries(v, p.version) }) {
		others := p.alternatives(oldestForPins)
		if len(others) == 0 {
			return fail(environment.NoInterpreter, "", "Python "+cmp.Or(p.wanted.Range, p.wanted.Version))
		}
		p.version = others[0]
	}
	p.preferWheels(ctx)
	return nil
}

// interpreterSpec accepts the versions of the given series that are in the range.
func (p *python) interpreterSpec(series ...string) string {
	var choices []string
	for _, s := range series {
		exact := slices.DeleteFunc(p.interpreters(), func(v string) bool { return !inSeries(v, s) })
		if p.wanted.Range == "" || len(exact) == 0 {
			choices = append(choices, s+".*")
		} else {
			choices = append(choices, ">="+exact[len(exact)-1]+",<="+exact[0])
		}
	}
	return "python " + strings.Join(choices, "|")
}

// fullVersion is the interpreter's version for markers, before the solver has selected it.
func (p *python) fullVersion() string {
	if i := slices.IndexFunc(p.interpreters(), func(v string) bool { return inSeries(v, p.version) }); i >= 0 {
		return p.interpreters()[i]
	}
	return p.version
}

// preferWheels moves to the nearest interpreter for which the most pins from an index have a wheel.
func (p *python) preferWheels(ctx context.Context) {
	pins := slices.DeleteFunc(p.applicable(ctx), func(r *requirement) bool {
		return r.conda != "" || r.Version == "" || r.URL != "" || r.Constraint || r.optional()
	})
	wheels := make([][]wheel, len(pins))
	var group errgroup.Group
	group.SetLimit(indexRequests)
	for i, r := range pins {
		group.Go(func() error {
			wheels[i] = wheelsOf(p.projectPage(ctx, p.defaultIndex(), r.Name), r.Version)
			return nil
		})
	}
	_ = group.Wait()
	lacking := func(minor string) (n int) {
		for i, r := range pins {
			fits := func(w wheel) bool { return w.supports(minor) }
			if len(wheels[i]) > 0 && markerHolds(r.Marker, minor, "") && !slices.ContainsFunc(wheels[i], fits) {
				n++
			}
		}
		return n
	}
	for _, minor := range p.alternatives(oldestForPins) {
		if lacking(minor) < lacking(p.version) {
			p.version = minor
		}
	}
}

// wheel has the tags of a wheel for this platform.
type wheel struct{ python, abi string }

func wheelsOf(page, version string) (wheels []wheel) {
	for word := range strings.FieldsSeq(page) {
		if !strings.Contains(word, "-"+version) {
			continue
		}
		m := wheelName.FindStringSubmatch(word)
		if m != nil && sameVersion(m[1], version) &&
			(m[4] == "any" || strings.HasSuffix(m[4], machine) && !strings.Contains(m[4], "musl")) {
			wheels = append(wheels, wheel{m[2], m[3]})
		}
	}
	return wheels
}

func (w wheel) supports(minor string) bool {
	built, compiled := strings.CutPrefix(w.python, "cp3")
	if !compiled {
		return strings.Contains(w.python, "py3")
	}
	n := minorNumber("3." + built)
	return n == minorNumber(minor) || w.abi == "abi3" && n < minorNumber(minor)
}
