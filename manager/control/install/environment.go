package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/environment/derive"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/bundlestore"
)

// provideEnvironment finds or builds the environment that the code needs. It keeps the versions of the app's previous
// one, unless an update of the packages was requested since.
func (i *Installer) provideEnvironment(ctx context.Context, r *request) (b state.Bundle, err error) {
	plan, err := i.plan(ctx, r)
	if err != nil {
		return b, err
	}
	previous, err := i.previous(r)
	if err != nil {
		return b, err
	}
	r.result.Plan = digest("%s %q", plan.Digest(), r.image.Name)
	r.result.Declared = digest("%s %q", declared(plan), r.image.Name)
	r.inferred = plan.Inferred()
	if i.suffices(ctx, r, &plan, &previous) {
		if b, ok, err := i.findComplete(ctx, r.in.Project, previous.ID); err != nil || ok && r.host.fits(&b) {
			return b, err
		}
	}
	switch was := previous.Environment; was.Plan {
	case "":
		r.result.Lineage = digest("%s %q", r.result.Plan, r.in.Spec.PackagesUpdated)
	case r.result.Plan:
		r.result.Lineage = was.Lineage
	default:
		r.result.Lineage = digest("%s after %s", r.result.Plan, was.Packages.Digest)
	}
	if r.lock, err = i.describeBuild(ctx, r, plan, &previous); err != nil {
		return b, err
	}
	r.id = r.result.Lineage
	r.keyByArchitecture()
	return i.obtain(ctx, r)
}

// suffices reports whether the previous environment has all that the plan needs. It has after most changes of the
// imports, which remove a name or add that of an installed package.
func (i *Installer) suffices(ctx context.Context, r *request, plan *environment.Plan, previous *state.Bundle) bool {
	if was := previous.Environment; was.Plan == r.result.Plan || was.Declared != r.result.Declared {
		return was.Plan == r.result.Plan
	}
	list, ok, _ := i.cfg.Bundles.Frozen(ctx, previous) // describeBuild reports the error
	return ok && derive.Covers(&list, plan)
}

// needsAnotherTry reports whether a build before this deployment has skipped a package. The repository may have it now.
func (i *Installer) needsAnotherTry(ctx context.Context, r *request, b *state.Bundle) bool {
	if !r.builds || b.At.After(r.revision.Time) && b.At.After(r.container.Deployment.At) {
		return false
	}
	list, ok, _ := i.cfg.Bundles.Frozen(ctx, b) // without the list, the files can still be used
	return ok && slices.ContainsFunc(list.Notes, environment.Note.Omits)
}

func (i *Installer) plan(ctx context.Context, r *request) (environment.Plan, error) {
	code, index, err := i.code(ctx, r.in)
	if err != nil {
		return environment.Plan{}, err
	}
	read := func(f bundle.File) ([]byte, error) { return i.cfg.Bundles.ReadFile(ctx, &code, index, f.Path, f.Size) }
	return derive.Plan(index, read, r.in.Spec.MainFile, r.framework)
}

// declared returns the digest of a plan without the packages that only the code names.
func declared(plan environment.Plan) string {
	plan.Sources = nil
	plan.Requirements = slices.DeleteFunc(slices.Clone(plan.Requirements), func(r environment.Requirement) bool {
		return r.Origin == environment.FromCode
	})
	return plan.Digest()
}

// previous returns the built environment whose versions a start keeps, or the zero value. It is that of the revision
// itself, of the one that it restores, or of the latest good one before.
func (i *Installer) previous(r *request) (b state.Bundle, err error) {
	from := r.revision.Number
	if r.revision.Dependencies == "" {
		from = cmp.Or(r.revision.Restores, from)
	}
	err = i.cfg.Node.Store().View(func(tx *state.Tx) error {
		all, err := tx.RevisionsOf(&r.container)
		at := slices.IndexFunc(all, func(one state.Revision) bool {
			return one.Dependencies != "" && (one.Number == from || one.Number < from && !one.Failed)
		})
		if updated := r.in.Spec.PackagesUpdated; err == nil && at >= 0 &&
			(updated == "" || updated == all[at].PackagesUpdated) {
			b, _, err = tx.Bundle(r.in.Project, all[at].Dependencies)
		}
		return err
	})
	if b.Environment.Plan == "" {
		return state.Bundle{}, err
	}
	return b, err
}

// describeBuild returns the content of environment.BuildFile.
func (i *Installer) describeBuild(ctx context.Context, r *request, plan environment.Plan,
	previous *state.Bundle) ([]byte, error) {
	build := environment.Build{Plan: plan}
	list, ok, err := i.cfg.Bundles.Frozen(ctx, previous)
	switch {
	case errors.Is(err, bundlestore.ErrDamaged):
		return nil, fault.New(fault.Conflict, "The app's package list is missing or damaged in the content store, "+
			"so its versions cannot be kept. Deploy again with --update-packages, or contact an administrator.")
	case err != nil:
		return nil, fmt.Errorf("reading the previous package list: %w", err)
	case ok && list.Language == plan.Language:
		if !r.host.fits(previous) { // the same versions are other files
			for at := range list.Packages {
				list.Packages[at].Build, list.Packages[at].SHA256 = "", ""
			}
		}
		build.Previous, build.KeepAll = &list, previous.Environment.Declared == r.result.Declared
	}
	return json.Marshal(build)
}

func errCannotBuild(h *host) error {
	return fault.New(fault.Conflict, msg.New("The Docker host %s cannot build this app's environment, because Kiosc "+
		"is not upgraded on that host or on all managers. Ask an administrator to finish the upgrade.", h.name))
}
