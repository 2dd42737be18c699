package deploy

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/environment/summary"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/service/apps"
)

func (p *plan) runtimeSource(in *Input) summary.Choice {
	switch {
	case p.runtime == nil:
		return ""
	case strings.TrimSpace(in.Runtime) != "":
		return summary.FromRequest
	case p.runtimeName != "":
		return summary.FromConfig
	case !p.switches():
		return summary.FromApp
	}
	return summary.FromDetection
}

func (p *plan) mainFileSource() summary.Choice {
	switch given, ok := p.deciding(fieldMainFile); {
	case p.Spec.MainFile == "":
		return ""
	case ok && given.line > 0:
		return summary.FromConfig
	case ok:
		return summary.FromRequest
	case p.Spec.MainFile == p.before.Spec.MainFile && !p.switches():
		return summary.FromApp
	}
	return summary.FromDetection
}

// summarize derives the environment of stored code. A client that describes its folder does that itself, if it can.
func (s *Service) summarize(ctx context.Context, p *plan, in *Input) error {
	if in.Local != nil {
		if !in.Local.Summarizes {
			p.summary = summary.OfNames(p.code.index, p.summarySettings())
		}
		return nil
	}
	stored, err := s.cfg.Bundles.Code(ctx, p.actor, p.project, in.Bundle)
	if err != nil {
		return err
	}
	var unreadable error
	p.summary, err = summary.Of(stored.Entries, func(f bundle.File) ([]byte, error) {
		content, err := s.cfg.Store.ReadFile(ctx, &stored.Bundle, stored.Entries, f.Path, f.Size)
		unreadable = cmp.Or(unreadable, err)
		return content, err
	}, p.summarySettings())
	if err != nil && unreadable == nil {
		return fault.New(fault.Invalid, msg.OfError(err))
	}
	return unreadable
}

func (p *plan) summarySettings() summary.Settings {
	s := summary.Settings{
		Repository:     p.Spec.Repository,
		Tag:            p.Spec.Tag,
		InstallCommand: p.Spec.InstallCommand,
		LockFile:       p.Spec.LockFile,
		MainFile:       p.Spec.MainFile,
	}
	own := variantsOf(p.Input.Template)
	v := own
	if v == nil && p.runtime != nil && len(p.runtime.Replaces) > 0 {
		v = variantsOf(p.runtime.Replaces[0].ID)
	}
	if v == nil || isBuilt(&p.Spec) {
		return s
	}
	s.Framework, s.StockImage = v.framework, p.Spec.Image() == v.image.Image() && p.Spec.LockFile != ""
	switch {
	case p.obstacle != "":
		s.Fallback = true
		s.Advice = msg.New("The app runs on the image %s, because this site cannot build its environment. %s",
			p.Spec.Image(), p.obstacle)
	case p.upgradable:
		s.Advice = "To let Kiosc build the environment from the folder instead, deploy with --update-packages, or " +
			"select Update packages in the browser."
	case own != nil:
		s.Advice = msg.New("To let Kiosc build the environment from the folder instead, deploy with install_command "+
			"set to %s, and without repository and tag.", environment.Command)
	}
	return s
}

// maxCandidates keeps a question readable, and an error response within the limit of clients.
const maxCandidates = 40

// Shortlist returns the candidates to offer.
func (e *ChoiceError) Shortlist() []Candidate {
	return e.Candidates[:min(len(e.Candidates), maxCandidates)]
}

// Difference is a changed setting.
type Difference struct {
	apps.Difference
	// FromRuntime means that the runtime has the new value, and that the user has not specified it.
	FromRuntime bool
}

func (p *plan) differences() (list []Difference) {
	given := make(map[string]bool)
	for _, one := range p.settings {
		if one.Name == fieldEnvironment {
			changes, _ := one.variables() // they are valid
			for name := range changes {
				given[name] = true
			}
		}
	}
	for _, d := range p.Differences {
		automatic := !p.given(d.Field) && slices.Contains(RuntimeFields, d.Field) && d.Field != fieldMainFile
		if d.Field == fieldEnvironment {
			automatic = !given[d.Variable] && !d.Secret
		}
		list = append(list, Difference{d, automatic})
	}
	return list
}

// lockFileWarning names a lock file that the user has specified in vain.
func (p *plan) lockFileWarning() msg.Text {
	named := func(f bundle.File) bool { return strings.EqualFold(f.Path, p.Spec.LockFile) }
	if !p.given(fieldLockFile) || p.Spec.LockFile == "" || p.code.has(p.Spec.LockFile) ||
		slices.ContainsFunc(p.code.index, named) {
		return ""
	}
	return msg.New("The folder has no lock file \"%s\", or it is skipped.", p.Spec.LockFile)
}
