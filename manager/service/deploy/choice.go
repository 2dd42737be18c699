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
	"kiosc/cluster/notation"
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
	// doubt is another reason to ask.
	doubt msg.Text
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
		return msg.New("There is no template \"%s\" for deployed code. Choose one of: "+
			"%s.", human.Truncate(e.Unknown, 64), list)
	case e.Ambiguous:
		return msg.New("Several templates match these files. Choose one of: %s.", list)
	case e.doubt != "":
		return e.doubt
	default:
		return msg.New("No template matches these files. Check the folder, or choose one of: %s.", list)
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

// code is a folder as far as a deployment needs to know it.
type code struct {
	index  bundle.Index
	search func([]bundle.Runtime) (bundle.Hits, error)
	found  *survey
}

func (s *Service) storedCode(ctx context.Context, p *plan, id string) (code, error) {
	stored, err := s.cfg.Bundles.Code(ctx, p.actor, p.project, id)
	return code{index: stored.Entries, search: func(rules []bundle.Runtime) (bundle.Hits, error) {
		return bundle.Search(rules, stored.Entries, func(f bundle.File) ([]byte, error) {
			return s.cfg.Store.ReadFile(ctx, &stored.Bundle, stored.Entries, f.Path, bundle.HeadSize)
		})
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
	return code{index: f.Index, search: func(rules []bundle.Runtime) (bundle.Hits, error) {
		if f.Hits == nil {
			return bundle.HitsOf(rules, f.Best, f.Each), nil
		}
		return *f.Hits, nil
	}}
}

// survey searches the files when it is first called.
func (c *code) survey(all []templates.Runtime) (*survey, error) {
	if c.found != nil {
		return c.found, nil
	}
	hits, err := c.search(templates.Rules(all...))
	if err == nil {
		c.found, err = newSurvey(all, c.index, hits)
	}
	if errors.Is(err, bundle.ErrDetectionCost) {
		err = fault.Field(fieldRuntime, msg.New("The files cannot be deployed: %s.", err))
	}
	return c.found, err
}

// files returns the candidates for the main file.
func (c *code) files(all []templates.Runtime, r *templates.Runtime) ([]string, error) {
	if r == nil {
		return nil, nil
	}
	found, err := c.survey(all)
	if fault.CodeOf(err) == fault.Invalid { // a specified runtime does not depend on the rules of the others
		alone := code{index: c.index, search: c.search}
		found, err = alone.survey([]templates.Runtime{*r})
	}
	if err != nil {
		return nil, err
	}
	return found.mainFiles(r.Name), nil
}

func (c *code) has(file string) bool {
	resolved, _ := c.index.Resolve(file)
	_, ok := c.index.Find(resolved)
	return ok
}

// chooseRuntime leaves p.runtime nil for settings that need no runtime, or whose template is gone.
func (s *Service) chooseRuntime(ctx context.Context, p *plan) error {
	all := p.runtimes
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
		if p.runtime = p.former; !s.contradicts(ctx, p) {
			return nil
		}
	case p.given("repository") && p.given("bundle_path"):
		return nil
	}
	found, err := p.code.survey(all)
	if err != nil {
		return err
	}
	switch file := p.givenMainFile(); {
	case file == "":
		return p.decide(found.detect(p.code.index))
	case !p.code.has(file):
		return p.locate(errNoMainFile(file))
	default:
		return p.decide(found.detectFile(p.code.index, file))
	}
}

// decide takes the runtime of the only app, or returns the question.
func (p *plan) decide(v verdict) error {
	matching := slices.DeleteFunc(slices.Clone(p.runtimes), func(r templates.Runtime) bool {
		return !slices.ContainsFunc(v.candidates, func(c Candidate) bool { return c.Runtime == r.Name })
	})
	switch {
	case len(matching) == 0:
		return &RuntimeError{Choices: p.runtimes, doubt: v.doubt}
	case v.doubt != "":
		return &ChoiceError{v.candidates, &RuntimeError{Choices: p.runtimes, doubt: v.doubt}}
	case len(matching) > 1:
		return &ChoiceError{v.candidates, &RuntimeError{Choices: matching, Ambiguous: true}}
	case len(v.candidates) > 1:
		return errSeveralFiles(v.candidates)
	}
	if p.runtime, p.detected = &matching[0], v.candidates[0].MainFile; len(v.others) > 0 {
		p.warnings = append(p.warnings, msg.New("The folder also has other apps: %s. To deploy one of them, choose "+
			"it as the main file.", listOf(v.others)))
	}
	return nil
}

// contradicts reports whether the user has chosen a main file that belongs to another runtime than the container's.
func (s *Service) contradicts(ctx context.Context, p *plan) bool {
	file := p.givenMainFile()
	if file == "" || p.former == nil || p.former.Detect == "" {
		return false
	}
	// If the search fails, so does the deployment later, or it does not need one.
	fits := func(c *code) (own, other bool) {
		found, err := c.survey(p.runtimes)
		if err != nil || found.isOwn(p.former.Name) {
			return false, false
		}
		matches := ofFile(found.findings, file)
		own = slices.ContainsFunc(matches, func(f bundle.Finding) bool { return f.Runtime == p.former.Name })
		return own, len(matches) > 0 && !own
	}
	if _, other := fits(&p.code); !other || file != p.before.Spec.MainFile {
		return other
	}
	// If the rule did not match the file before either, the user has chosen the runtime despite it.
	present, err := s.storedCode(ctx, p, p.before.Spec.Bundle)
	if err != nil {
		return false
	}
	own, _ := fits(&present)
	return own
}

func (p *plan) givenMainFile() string {
	var named spec.Spec
	if one, ok := p.deciding(fieldMainFile); ok {
		one.apply(&named) // define reports its errors
	}
	return mainFileOf(&named)
}

func mainFileOf(s *spec.Spec) string { return bundle.NormalName(notation.Trim(s.MainFile)) }

// needsMainFile is false for a runtime that can serve the whole folder. r can be nil.
func needsMainFile(s *spec.Spec, r *templates.Runtime) bool {
	return strings.Contains(s.Command+s.Entrypoint, spec.MainFilePlaceholder) || r == nil || r.MainFile != ""
}

func errNoMainFile(file string) error {
	return fault.Field(fieldMainFile, msg.New("The folder has no file \"%s\", or it is skipped.", file))
}

func errSeveralFiles(candidates []Candidate) error {
	var files []string
	for _, c := range candidates {
		files = append(files, c.MainFile)
	}
	return &ChoiceError{candidates, fault.Field(fieldMainFile, msg.New("Several files could start the app: %s. Choose "+
		"one as the main file.", timeline.ShortList(files)))}
}

// chooseMainFile follows the runtime's rule, unless the user has chosen a file that still exists.
func (s *Service) chooseMainFile(ctx context.Context, p *plan, to *spec.Spec) error {
	current := mainFileOf(to)
	switch {
	case p.given(fieldMainFile) && current != "" && !p.code.has(current):
		return errNoMainFile(current)
	case p.given(fieldMainFile) || !usesMainFile(to):
		return nil
	case p.detected != "":
		to.MainFile = p.detected
		return nil
	}
	candidates, err := p.code.files(p.runtimes, p.runtime)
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
	needed, present := needsMainFile(to, p.runtime), current != "" && p.code.has(current)
	switch {
	case len(candidates) == 1 && (!present || !needed || !strings.Contains(candidates[0], "/")):
		to.MainFile = candidates[0]
	case present:
	case len(candidates) > 1 && needed:
		var list []Candidate
		for _, file := range candidates {
			list = append(list, Candidate{p.runtime.Name, file})
		}
		return errSeveralFiles(list)
	case len(candidates) > 1 || !needed && (!redeploys || p.runtimeName != ""):
		to.MainFile = ""
	case current == "":
		return fault.Field(fieldMainFile, "The template needs a main file. Enter the file that starts the app.")
	default: // it is probably the wrong folder
		return fault.Field(fieldMainFile, msg.New("The folder has no file \"%s\", which starts the app. Check the "+
			"folder, or choose another main file or template.", current))
	}
	return nil
}

// wasDetected reports whether the container's main file is what the rule finds in its present code.
func (s *Service) wasDetected(ctx context.Context, p *plan) bool {
	present, err := s.storedCode(ctx, p, p.before.Spec.Bundle)
	if err != nil {
		return false // the deployment repairs lost code
	}
	files, err := present.files(p.runtimes, p.runtime)
	if len(files) != 1 {
		return err == nil && p.before.Spec.MainFile == ""
	}
	return files[0] == p.before.Spec.MainFile
}
