package deploy

import (
	"context"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/service/templates"
	"kiosc/manager/service/timeline"
)

// RuntimeError means that the user must choose a runtime. It wraps an error of the field "runtime".
type RuntimeError struct {
	// Choices are the runtimes that match if the code is ambiguous, and otherwise all.
	Choices   []templates.Runtime
	Ambiguous bool
	// Unknown is the specified runtime, if it does not exist.
	Unknown string
}

func (e *RuntimeError) Error() string { return e.Text().String() }
func (e *RuntimeError) Unwrap() error { return fault.Field(fieldRuntime, e.Text()) }

// Text names the choices.
func (e *RuntimeError) Text() msg.Text {
	var names []string
	for _, r := range e.Choices {
		names = append(names, r.Name)
	}
	switch list := strings.Join(names, ", "); {
	case e.Unknown != "":
		return msg.New("The runtime \"%s\" does not exist. Choose one of: %s.", human.Truncate(e.Unknown, 64), list)
	case e.Ambiguous:
		return msg.New("Several runtimes match these files. Choose one of: %s.", list)
	default:
		return msg.New("No runtime matches these files. Check the folder, or choose one of: %s.", list)
	}
}

// Candidate is an app in a folder.
type Candidate struct {
	// Runtime is a value for Input.Runtime.
	Runtime string
	// MainFile is a value for the setting main_file. It is empty if the runtime needs none.
	MainFile string
}

// ChoiceError means that several apps fit, or that the only one is doubtful. The user must choose one of Candidates. It
// wraps an error of the field "runtime" or "main_file".
type ChoiceError struct {
	Candidates []Candidate
	cause      error
}

func (e *ChoiceError) Error() string { return e.cause.Error() }
func (e *ChoiceError) Unwrap() error { return e.cause }

func candidatesOf(matches ...bundle.Match) (list []Candidate) {
	for _, m := range matches {
		for _, file := range m.Files {
			list = append(list, Candidate{m.Runtime, file})
		}
	}
	return list
}

// code is a folder as far as a deployment needs to know it.
type code struct {
	index bundle.Index
	// best returns the matches among all runtimes, and of those of one runtime.
	best func([]templates.Runtime) ([]bundle.Match, error)
	of   func(templates.Runtime) ([]bundle.Match, error)
}

func (s *Service) storedCode(ctx context.Context, p *plan, id string) (code, error) {
	stored, err := s.cfg.Bundles.Code(ctx, p.actor, p.project, id)
	detect := func(list []templates.Runtime) ([]bundle.Match, error) {
		matches, err := bundle.Detect(templates.Rules(list...), stored.Entries, func(f bundle.File) ([]byte, error) {
			return s.cfg.Store.ReadFile(ctx, &stored.Bundle, stored.Entries, f.Path, bundle.HeadSize)
		})
		if err != nil && ctx.Err() == nil && !errors.As(err, new(*fault.Error)) {
			err = fault.Field(fieldRuntime, msg.New("The files cannot be deployed: %s.", err))
		}
		return matches, err
	}
	return code{stored.Entries, detect, func(r templates.Runtime) ([]bundle.Match, error) {
		return detect([]templates.Runtime{r})
	}}, err
}

func (f *LocalFolder) warnings() []msg.Text {
	notASCII := func(file bundle.File) bool { return utf8.RuneCountInString(file.Path) < len(file.Path) }
	at := slices.IndexFunc(f.Index, notASCII)
	if f.IgnoreChecked || at < 0 {
		return nil
	}
	return []msg.Text{msg.New("This CLI publishes files such as %s even if .kioscignore lists them, unless that list "+
		"is saved as UTF-8. Update the CLI.", f.Index[at].Path)}
}

func (f *LocalFolder) code() code {
	return code{
		index: f.Index,
		best:  func([]templates.Runtime) ([]bundle.Match, error) { return f.Best, nil },
		of: func(r templates.Runtime) ([]bundle.Match, error) {
			other := func(m bundle.Match) bool { return m.Runtime != r.Name }
			return slices.DeleteFunc(slices.Clone(f.Each), other), nil
		},
	}
}

// files returns the candidates for the main file.
func (c code) files(r *templates.Runtime) ([]string, error) {
	if r == nil {
		return nil, nil
	}
	matches, err := c.of(*r)
	if len(matches) == 0 {
		return nil, err
	}
	return matches[0].Files, err
}

func (c code) has(file string) bool {
	resolved, _ := c.index.Resolve(file)
	_, ok := c.index.Find(resolved)
	return ok
}

// chooseRuntime leaves p.runtime nil for settings that need no runtime, or whose template is gone.
func (p *plan) chooseRuntime(all []templates.Runtime) error {
	if p.exists() && p.before.Spec.IsRuntime() && p.before.Template != "" {
		at := slices.IndexFunc(all, func(r templates.Runtime) bool { return r.StandsFor(p.before.Template) })
		if at >= 0 {
			p.former = &all[at]
		}
	}
	switch {
	case p.runtimeName != "":
		r, ok := templates.FindRuntime(all, p.runtimeName)
		if p.runtime = &r; !ok {
			return &RuntimeError{Choices: all, Unknown: p.runtimeName}
		}
		return nil
	case p.exists():
		p.runtime = p.former
		return nil
	case p.given("repository") && p.given("bundle_path"):
		return nil
	}
	matches, err := p.code.best(all)
	matching := slices.DeleteFunc(slices.Clone(all), func(r templates.Runtime) bool {
		return !slices.ContainsFunc(matches, func(m bundle.Match) bool { return m.Runtime == r.Name })
	})
	switch {
	case err != nil:
		return err
	case len(matching) == 0:
		return &RuntimeError{Choices: all}
	case len(matching) > 1:
		return &ChoiceError{candidatesOf(matches...), &RuntimeError{Choices: matching, Ambiguous: true}}
	}
	p.runtime = &matching[0]
	return nil
}

// chooseMainFile follows the runtime's rule, unless the user has chosen a file that still exists.
func (s *Service) chooseMainFile(ctx context.Context, p *plan, to *spec.Spec) error {
	current := strings.TrimPrefix(strings.TrimSpace(to.MainFile), "./")
	if p.given(fieldMainFile) {
		if current != "" && !p.code.has(current) {
			return fault.Field(fieldMainFile, msg.New("The folder has no file \"%s\", or it is skipped.", current))
		}
		return nil
	}
	command := to.Command + to.Entrypoint
	if !strings.Contains(command+string(to.Environment), spec.MainFilePlaceholder) {
		return nil
	}
	candidates, err := p.code.files(p.runtime)
	if err != nil || slices.Contains(candidates, current) {
		return err
	}
	redeploys := p.before.Spec.Bundle != "" && !p.switches()
	if redeploys && (current == "" || p.code.has(current)) {
		if len(candidates) == 1 && s.wasDetected(ctx, p) {
			to.MainFile = candidates[0]
		}
		return nil
	}
	needed := strings.Contains(command, spec.MainFilePlaceholder) || p.runtime == nil || p.runtime.MainFile != ""
	switch {
	case len(candidates) == 1:
		to.MainFile = candidates[0]
	case current != "" && p.code.has(current):
	case len(candidates) > 1 && needed:
		return &ChoiceError{candidatesOf(bundle.Match{Runtime: p.runtime.Name, Files: candidates}),
			fault.Field(fieldMainFile, msg.New("Several files could start the app: %s. Choose one as the main file.",
				timeline.ShortList(candidates)))}
	case len(candidates) > 1 || !needed && (!redeploys || p.runtimeName != ""):
		to.MainFile = ""
	case current == "":
		return fault.Field(fieldMainFile, "The runtime needs a main file. Enter the file that starts the app.")
	default: // it is probably the wrong folder
		return fault.Field(fieldMainFile, msg.New("The folder has no file \"%s\", which starts the app. Check the "+
			"folder, or choose another main file or runtime.", current))
	}
	return nil
}

// wasDetected reports whether the container's main file is what the rule finds in its present code.
func (s *Service) wasDetected(ctx context.Context, p *plan) bool {
	present, err := s.storedCode(ctx, p, p.before.Spec.Bundle)
	if err != nil {
		return false // the deployment repairs lost code
	}
	files, err := present.files(p.runtime)
	if len(files) != 1 {
		return err == nil && p.before.Spec.MainFile == ""
	}
	return files[0] == p.before.Spec.MainFile
}
