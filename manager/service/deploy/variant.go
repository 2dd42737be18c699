package deploy

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

// A built-in runtime has two variants. The image variant is its template, which installs a lock file on an image with
// an interpreter. In the built variant, Kiosc builds the whole environment on a plain image.

// imageFields select the variant. A user who specifies one gets the image variant, unless it is environment.Command.
var imageFields = []string{fieldRepository, fieldTag, fieldLockFile, fieldInstallCommand}

var activate = path.Join(spec.DependenciesPath, environment.RunFile)

// variants are the settings of a built-in runtime.
type variants struct {
	image, built spec.Spec
	framework    environment.Framework
}

// variantsOf returns nil for a template with only one variant.
func variantsOf(template string) *variants {
	b, ok := apps.FindBuiltIn(template)
	if !ok || len(b.Framework) == 0 {
		return nil
	}
	return &variants{b.Spec, apps.WithEnvironment(b.Spec, b.Framework), b.Framework}
}

func isBuilt(s *spec.Spec) bool { _, ok := environment.ParseCommand(s.InstallCommand); return ok }

// withGiven returns s with the image fields that the user has specified. Their errors are reported elsewhere.
func (p *plan) withGiven(s spec.Spec) *spec.Spec {
	for _, name := range imageFields {
		if one, ok := p.deciding(name); ok {
			one.apply(&s)
		}
	}
	return &s
}

// leavesBuilt reports whether the user's settings need the image variant, although s has the built one.
func (p *plan) leavesBuilt(s *spec.Spec, v *variants) bool {
	if v == nil || !isBuilt(s) {
		return false
	}
	next := p.withGiven(*s)
	if p.given(fieldInstallCommand) {
		return !isBuilt(next)
	}
	// If the user has chosen another base image, a tag refers to that.
	return next.LockFile != s.LockFile || next.Image() != s.Image() && s.Image() == v.built.Image()
}

// toImage precedes the user's settings.
func (v *variants) toImage(s *spec.Spec) {
	s.Repository, s.Tag = v.image.Repository, v.image.Tag
	s.LockFile, s.InstallCommand = v.image.LockFile, v.image.InstallCommand
	if own, ok := withoutActivation(s.Entrypoint); ok {
		s.Entrypoint = cmp.Or(own, v.image.Entrypoint)
	}
	adoptVariables(s, &v.built, &v.image)
}

// toBuilt follows the user's settings, and keeps them.
func (p *plan) toBuilt(s *spec.Spec, v *variants) {
	if !p.given(fieldRepository) {
		if s.Repository = v.built.Repository; !p.given(fieldTag) {
			s.Tag = v.built.Tag
		}
	}
	if !isBuilt(s) {
		s.InstallCommand = v.built.InstallCommand
	}
	adoptVariables(s, &v.image, &v.built)
	for _, one := range p.settings {
		if one.Name == fieldEnvironment {
			one.apply(s)
		}
	}
}

func withoutActivation(entrypoint string) (own string, found bool) {
	own, found = strings.CutPrefix(strings.TrimSpace(entrypoint)+" ", activate+" ")
	return strings.TrimSpace(own), found
}

// chooseVariant moves settings to the built variant if the user leaves the choice to Kiosc, or asks for it.
func (s *Service) chooseVariant(p *plan, to *spec.Spec, v *variants) (err error) {
	if v == nil {
		return nil
	}
	wasBuilt := !p.switches() && isBuilt(&p.before.Spec)
	customized := slices.ContainsFunc(imageFields, p.given) || to.Image() != v.image.Image() ||
		to.LockFile != v.image.LockFile ||
		to.InstallCommand != v.image.InstallCommand && !apps.IsFormerInstallCommand(to.InstallCommand, v.framework)
	switch {
	case isBuilt(to) && wasBuilt:
	case isBuilt(to):
		p.toBuilt(to, v)
	case customized:
		return nil
	default:
		if p.obstacle, err = s.obstacle(p.project, v); err != nil || p.obstacle != "" {
			return err
		}
		if p.upgradable = !p.switches() && !p.updatePackages && !p.published; p.upgradable {
			return nil
		}
		p.toBuilt(to, v)
	}
	to.LockFile = ""
	if f, _ := environment.ParseCommand(to.InstallCommand); len(f) == 0 {
		to.InstallCommand = v.built.InstallCommand
	}
	if !wasBuilt || p.given(fieldEntrypoint) {
		own, _ := withoutActivation(to.Entrypoint)
		if words, err := to.EntrypointArguments(); err == nil && strings.Join(words, "") == "" {
			own = "" // it only removes the image's entrypoint
		}
		to.Entrypoint = strings.TrimSpace(activate + " " + own)
	}
	return nil
}

// NetworkCheck returns why the site's mirrors and an egress policy allow no build, with the remedy, or "".
type NetworkCheck func(language environment.Ecosystem, policy egress.Policy) msg.Text

// obstacle returns why the site cannot build a project's environments, with the remedy, or "".
func (s *Service) obstacle(project string, v *variants) (reason msg.Text, err error) {
	if s.cfg.CannotBuild == nil {
		return "This site does not use Conda. An administrator can turn it on with KIOSC_CONDA_URL.", nil
	}
	err = s.store.View(func(tx *state.Tx) error {
		policy, err := tx.EgressOf(project)
		for _, word := range v.framework {
			ecosystem, _, _ := strings.Cut(word, ":")
			reason = cmp.Or(reason, s.cfg.CannotBuild(environment.Ecosystem(ecosystem), policy))
		}
		allowed, unreadable := tx.ImageAllowed(v.built.Image())
		upgraded, unknown := tx.HostsBuildEnvironments()
		switch {
		case reason != "":
		case !upgraded:
			reason = "Some managers or Docker hosts run an earlier release. Ask an administrator to upgrade them."
		case !allowed:
			reason = msg.New("The base image %s is not allowed on this site. Ask an administrator to allow it.",
				v.built.Image())
		}
		return errors.Join(err, unreadable, unknown)
	})
	return reason, err
}
