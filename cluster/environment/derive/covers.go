package derive

import (
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// Covers reports whether an environment can serve for a plan that differs from its own only in what the code names.
func Covers(list *environment.Frozen, plan *environment.Plan) bool {
	var named []string
	for _, r := range plan.Requirements {
		if r.Origin != environment.FromCode {
			continue
		}
		named = append(named, r.Name)
		if !slices.Contains(list.Inferred, r.ID()) &&
			!slices.ContainsFunc(list.Packages, func(p environment.Package) bool { return provides(&p, &r) }) {
			return false
		}
	}
	// Only a build removes the warning about a name that the code has lost.
	return !slices.ContainsFunc(list.Notes, func(n environment.Note) bool {
		return n.Omits() && slices.ContainsFunc(n.Subjects, func(name string) bool { return !slices.Contains(named, name) })
	})
}

func provides(p *environment.Package, r *environment.Requirement) bool {
	if p.Ecosystem == r.Ecosystem {
		return p.Name == r.Name
	}
	// Only the build string tells a Python package from a program or a library of the same name, such as graphviz.
	return p.Ecosystem == environment.Conda && slices.Contains(condaNames(r.Ecosystem, r.Name), p.Name) &&
		(r.Ecosystem != environment.Python || strings.Contains(p.Build, "py"))
}
