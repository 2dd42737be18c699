package envbuild

import (
	"context"
	"strings"

	"kiosc/cluster/environment"
)

func (b *builder) buildPython(ctx context.Context) error {
	required, optional := b.condaSpecs()
	required = append(required, "python "+b.Plan.Interpreter.Version+".*")
	for _, r := range b.requirements(environment.Python) {
		r.Name, r.Repository = strings.ReplaceAll(r.Name, "_", "-"), ""
		if r.Origin == environment.FromCode {
			optional = append(optional, condaSpec(r))
		} else if !r.Constraint {
			required = append(required, condaSpec(r))
		}
	}
	s, dropped, err := b.solveMost(ctx, required, optional)
	if err != nil {
		return b.explain(ctx, err)
	}
	b.note(environment.SkippedPackage, dropped...)
	return b.install(ctx, s)
}
