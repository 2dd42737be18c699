package envbuild

import (
	"context"
	_ "embed"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

//go:embed rprofile.R
var rProfile []byte

// buildR installs R, the binaries, and then the source packages. R runs only to build those. renv is not used for them:
// it cannot take dependencies from Conda, replaces pins that it finds incompatible, and asks public services.
func (b *builder) buildR(ctx context.Context) error {
	solver, err := b.chooseR(ctx)
	if err != nil {
		return err
	}
	s := newRSelection(ctx, solver)
	binaries, err := s.resolve(ctx)
	if err != nil {
		return err
	}
	if err := b.install(ctx, binaries); err != nil {
		return err
	}
	if err := b.configureJava(ctx); err != nil {
		return err
	}
	if err := s.installSources(ctx); err != nil {
		return err
	}
	if err := errors.Join(s.verify(), s.checkMoved()); err != nil {
		return err
	}
	s.addNotes()
	return b.activateR()
}

// configureJava runs R's activation script now if it is needed, and removes it, because it delays every start.
func (b *builder) configureJava(ctx context.Context) error {
	if _, ok := b.conda.installed.find("openjdk"); ok {
		if _, err := logged(b.activated(ctx, nil, "true")); err != nil {
			return err
		}
	}
	if err := os.Remove(prefix + "/etc/conda/activate.d/activate-r-base.sh"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (s *rSelection) installSources(ctx context.Context) error {
	flags := lenientCompilers
	if compareRVersions(s.series, "4.5") >= 0 { // its packages expect C23
		flags = strings.Replace(flags, "-std=gnu11 ", "", 1)
	}
	if err := writeFile(rMakevars, []byte(flags), 0o644); err != nil {
		return err
	}
	failed := s.compileAll(ctx)
	for _, key := range slices.Sorted(maps.Keys(failed)) {
		if _, explained := errors.AsType[*failure](failed[key]); !explained || s.required(key) {
			return failed[key]
		}
	}
	for _, root := range s.roots {
		key := strings.ToLower(s.actualName(&root))
		below := s.rBelow(key)
		below[key] = true
		if err := firstError(failed, below); err != nil {
			s.skipped[root.Name] = err
		}
	}
	for _, source := range s.sources() {
		if failed[strings.ToLower(source.name())] == nil {
			s.frozen.Packages = append(s.frozen.Packages, environment.Package{Ecosystem: environment.R, Name: source.name(),
				Version: source.version(), Build: source.commit, Source: source.origin, SHA256: source.sha256})
		}
	}
	return nil
}

// actualName differs from the requirement's for a remote, whose name the plan may have guessed from its URL.
func (s *rSelection) actualName(want *environment.Requirement) string {
	if source := s.fetched[rFetchID(want)].source; source != nil && rRemoteOf(want) != nil {
		return source.name()
	}
	return want.Name
}

// verify checks the library itself, so that no mistake of a channel or of the selection replaces a pin.
func (s *rSelection) verify() error {
	for _, want := range s.rRequirements() {
		text, err := os.ReadFile(filepath.Join(rLibrary, s.actualName(&want), "DESCRIPTION"))
		installed := parseRDescriptions(string(text))
		switch {
		case s.skipped[want.Name] != nil, err != nil && want.Constraint:
		case len(installed) == 0:
			err := fail(environment.MissingPackage, "The names of R packages are case-sensitive.", want.Name)
			if !s.optional(&want) {
				return err
			}
			s.skipped[want.Name] = err
		case !rAccepts(&want, installed[0].version()):
			return fail(environment.MissingPackage, "Its source has the version "+installed[0].version()+".",
				rSubject(&want))
		}
	}
	return nil
}

// checkMoved is checkPrevious for the packages that have changed between binary and source.
func (s *rSelection) checkMoved() error {
	var changes []string
	compare := func(name, former, current string) {
		if former != "" && current != "" && compareRVersions(former, current) != 0 {
			changes = append(changes, name+" "+former+" → "+current)
		}
	}
	for _, p := range s.previous(environment.R) {
		compare(p.Name, p.Version, s.installedBinary(strings.ToLower(p.Name)).Version)
	}
	for _, source := range s.sources() {
		if s.formerSource(source.name()).Name == "" {
			compare(source.name(), s.formerVersion(source.name()), source.version())
		}
	}
	if s.KeepAll && len(changes) > 0 {
		return fail(environment.CannotKeep, "", changes...)
	}
	s.note(environment.ChangedVersions, changes...)
	return nil
}

func (s *rSelection) addNotes() {
	want := s.rInterpreter().Version
	if r, _ := s.conda.installed.find("r-base"); !inSeries(r.Version, want) &&
		(s.rInterpreter().Pinned || s.series != rSeries(want) && s.series != s.formerRSeries()) {
		s.note(environment.OtherInterpreter, "R "+want, "R "+r.Version)
	}
	names := make(map[environment.NoteKind][]string)
	for _, name := range slices.Sorted(maps.Keys(s.skipped)) {
		kind := environment.UnusablePackage
		failed, _ := errors.AsType[*failure](s.skipped[name])
		if failed.Kind == environment.MissingPackage && specName(failed.Subjects[0]) == name {
			kind = environment.SkippedPackage
		}
		logf("Skipped %s: %v %s", name, failed, failed.Detail)
		names[kind] = append(names[kind], name)
	}
	_, optional := s.condaSpecs()
	for _, spec := range optional {
		if s.refused[spec] {
			names[environment.SkippedPackage] = append(names[environment.SkippedPackage], specName(spec))
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(names)) {
		s.note(kind, names[kind]...)
	}
}

// activateR comes last, because the profile must not affect the scripts of source packages.
func (b *builder) activateR() error {
	const profile = prefix + "/kiosc/Rprofile"
	if _, ok := b.conda.installed.find("tzdata"); ok { // the image may have no time zones
		if err := b.export("TZDIR", `"${TZDIR:-`+prefix+`/share/zoneinfo}"`); err != nil {
			return err
		}
	}
	return errors.Join(
		writeFile(profile, rProfile, 0o644),
		b.export("R_PROFILE_USER", `"${R_PROFILE_USER:-`+profile+`}"`),
		b.export("RENV_CONFIG_AUTOLOADER_ENABLED", "FALSE"),
		b.export("TZ", `"${TZ:-UTC}"`), // or R asks systemd
	)
}
