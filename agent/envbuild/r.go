package envbuild

import (
	"context"
	"strings"

	"kiosc/cluster/environment"
)

// buildR installs R and the plan's packages from conda-forge.
func (b *builder) buildR(ctx context.Context) error {
	required, _ := b.condaSpecs()
	required = append(required, "r-base "+b.Plan.Interpreter.Version+".*")
	for _, r := range b.requirements(environment.R) {
		r.Name, r.Repository, r.Version = "r-"+r.Name, "", strings.ReplaceAll(r.Version, "-", "_")
		required = append(required, condaSpec(r))
	}
	s, err := b.solve(ctx, required)
	if err != nil {
		return b.explain(ctx, err)
	}
	return b.install(ctx, s)
}
