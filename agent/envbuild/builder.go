package envbuild

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sync/errgroup"

	"kiosc/agent/helper"
	"kiosc/cluster/environment"
	"kiosc/cluster/spec"
)

const (
	// prefix is the Conda prefix, which has the same path in the app's container.
	prefix = spec.DependenciesPath
	// workDir has what the environment must not keep. Its path is constant because compilers record it.
	workDir = "/tmp/kiosc-build"
)

func init() { helper.RegisterPlain(environment.BuilderMode, run) }

// builder is the state of one build. The agent limits its duration.
type builder struct {
	environment.Build
	client *http.Client
	// env is the environment of the tools.
	env   []string
	conda conda
	// exports are the lines that RunFile executes after the activation.
	exports []string
	// frozen lacks the Conda packages until the build finishes.
	frozen environment.Frozen
}

func run() error {
	syscall.Umask(0o022)
	b := new(builder)
	input, err := os.ReadFile(environment.BuildFile)
	if err == nil {
		err = json.Unmarshal(input, &b.Build)
	}
	if err != nil {
		return fmt.Errorf("reading the plan: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = b.build(ctx)
	if f, ok := errors.AsType[*failure](err); ok {
		return errors.Join(err, writeJSON(environment.FailureFile, f.Failure))
	}
	return err
}

func (b *builder) build(ctx context.Context) error {
	if err := b.prepareNetwork(); err != nil {
		return err
	}
	stop, err := b.startRelay()
	if err != nil {
		return err
	}
	defer stop()
	if err := b.bootstrap(ctx); err != nil {
		return err
	}
	steps := map[environment.Ecosystem]func(context.Context) error{
		environment.Python: b.buildPython,
		environment.R:      b.buildR,
	}
	if steps[b.Plan.Language] == nil {
		return fmt.Errorf("the language %q is not supported", b.Plan.Language)
	}
	if err := steps[b.Plan.Language](ctx); err != nil {
		return err
	}
	for language, step := range steps { // as for an R kernel in Jupyter, or reticulate
		if language != b.Plan.Language && len(b.requirements(language)) > 0 {
			if err := step(ctx); err != nil {
				return err
			}
		}
	}
	return b.finish()
}

// bootstrap gets the tools and the index of conda-forge.
func (b *builder) bootstrap(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return b.fetchTool(ctx, micromamba) })
	group.Go(func() error { return b.loadForge(ctx) })
	if len(b.requirements(environment.Python)) > 0 {
		group.Go(func() error { return b.fetchTool(ctx, uv) })
	}
	return group.Wait()
}

// requirements returns the plan's entries of one ecosystem.
func (b *builder) requirements(ecosystem environment.Ecosystem) (list []environment.Requirement) {
	for _, r := range b.Plan.Requirements {
		if r.Ecosystem == ecosystem {
			list = append(list, r)
		}
	}
	return list
}

// note adds a warning, unless it has no subjects.
func (b *builder) note(kind environment.NoteKind, subjects ...string) {
	if len(subjects) > 0 {
		b.frozen.Notes = append(b.frozen.Notes, environment.Note{Kind: kind, Subjects: subjects})
	}
}

// failure is an error that the manager can explain to the user.
type failure struct{ environment.Failure }

func (f *failure) Error() string { return f.Text().String() }

func fail(kind environment.FailureKind, detail string, subjects ...string) *failure {
	return &failure{environment.Failure{Kind: kind, Subjects: subjects, Detail: excerpt(detail)}}
}

// logf writes a line to the installation's log.
func logf(format string, args ...any) { fmt.Printf(format+"\n", args...) }

func writeJSON(file string, value any) error {
	encoded, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encoding %s: %w", file, err)
	}
	return writeFile(file, encoded, 0o644)
}

// writeFile replaces a file atomically, because a canceled build leaves its cache to the next one.
func writeFile(file string, content []byte, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	partial := file + ".partial"
	_ = os.Remove(partial) // it may have another mode
	if err := os.WriteFile(partial, content, mode); err != nil {
		return err
	}
	return os.Rename(partial, file)
}
