package envbuild

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// maxRelaxations limits the solver runs that try to keep former versions.
const maxRelaxations = 12

// previous returns the packages of one ecosystem in the former environment.
func (b *builder) previous(ecosystem environment.Ecosystem) (list []environment.Package) {
	if b.Previous != nil {
		for _, p := range b.Previous.Packages {
			if p.Ecosystem == ecosystem {
				list = append(list, p)
			}
		}
	}
	return list
}

// previousPins returns pins for the former Conda packages that still exist and that the specs may accept.
func (b *builder) previousPins(ctx context.Context, specs []string) (pins []string) {
	former := b.previous(environment.Conda)
	replaced := func(p environment.Package) bool {
		return slices.ContainsFunc(specs, func(spec string) bool {
			name, restriction := splitSpec(spec)
			return name == p.Name && !mayMatch([]release{{version: p.Version}}, restriction)
		})
	}
	sameBuilds := len(former) > 0 && b.Previous.Architecture == runtime.GOARCH &&
		!slices.ContainsFunc(former, func(p environment.Package) bool {
			return (p.Name == "python" || p.Name == "r-base") && replaced(p)
		})
	for _, p := range former {
		if _, installed := b.conda.installed.find(p.Name); installed || replaced(p) {
			continue
		}
		i := slices.IndexFunc(b.conda.channels, func(c *channel) bool { return c.name == p.Source })
		switch available := b.indexOf(ctx, b.conda.channels[max(i, 0)]).releases(p.Name); {
		case sameBuilds && slices.Contains(available, release{p.Version, p.Build}):
			pins = append(pins, p.Name+" =="+p.Version+" "+p.Build)
		case mayMatch(available, "=="+p.Version):
			pins = append(pins, p.Name+" =="+p.Version)
		}
	}
	return pins
}

// relax lets the blamed pins accept any build, or removes those that already do.
func relax(pins, blamed []string) (relaxed []string) {
	for _, pin := range pins {
		if !slices.Contains(blamed, pin) {
			relaxed = append(relaxed, pin)
		} else if fields := strings.Fields(pin); len(fields) > 2 {
			relaxed = append(relaxed, fields[0]+" "+fields[1])
		}
	}
	return relaxed
}

// changedVersions lists the packages of both environments whose version differs, as in "numpy 1.26.4 → 2.1.0".
func changedVersions(before, after []environment.Package) (changes []string) {
	for _, c := range environment.Compare(before, after) {
		if c.After == nil { // it can have moved between Conda and PyPI
			moved := func(p environment.Package) bool { return isBinaryOf(p, *c.Before) || isBinaryOf(*c.Before, p) }
			if i := slices.IndexFunc(after, moved); i >= 0 {
				c.After = &after[i]
			}
		}
		if c.Before != nil && c.After != nil && !sameVersion(c.Before.Version, c.After.Version) {
			changes = append(changes, c.After.Name+" "+c.Before.Version+" → "+c.After.Version)
		}
	}
	return changes
}

func isBinaryOf(binary, project environment.Package) bool {
	return binary.Ecosystem == environment.Conda && project.Ecosystem == environment.Python &&
		pythonName(binary.Name) == pythonName(cmp.Or(renamed(project.Name), project.Name))
}

// checkPrevious reports the versions that were not kept.
func (b *builder) checkPrevious() error {
	if b.Previous == nil {
		return nil
	}
	changes := changedVersions(b.Previous.Packages, b.frozen.Packages)
	if b.KeepAll && len(changes) > 0 {
		return fail(environment.CannotKeep, "", changes...)
	}
	b.note(environment.ChangedVersions, changes...)
	return nil
}
