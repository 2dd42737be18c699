package derive

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

// preferred has the versions of each interpreter in the order of preference. The first is the default.
var preferred = map[environment.Ecosystem][]string{
	environment.Python: {"3.12", "3.11", "3.10", "3.9", "3.13", "3.14", "3.8", "3.7"},
	environment.R:      {"4.4", "4.5", "4.3", "4.2", "4.1", "4.0", "3.6"},
}

var (
	languageNames     = map[environment.Ecosystem]string{environment.Python: "Python", environment.R: "R"}
	condaInterpreters = map[environment.Ecosystem]string{environment.Python: "python", environment.R: "r-base"}
)

// interpreter has what the files say about the version of the plan's language.
type interpreter struct {
	pins, limits []claim
	// wheels has the locked packages that have binaries only for some versions.
	wheels []binaries
}

// claim is a version or a range that a file names.
type claim struct {
	at    position
	value string
}

var interpreterVersion = regexp.MustCompile(`^\d{1,2}\.\d{1,2}(\.\d{1,2})?$`)

// pin records that a file names a version such as 3.11 or 4.4.1.
func (p *planner) pin(at position, language environment.Ecosystem, version string) {
	switch {
	case !interpreterVersion.MatchString(version):
		p.fail(at, msg.New("The version of %s is invalid. Correct it.", languageNames[language]))
	case language == p.plan.Language:
		p.interpreter.pins = append(p.interpreter.pins, claim{at, version})
	default:
		p.add(at, environment.Requirement{Ecosystem: environment.Conda, Name: condaInterpreters[language],
			Range: "=" + minor(version)})
	}
}

// limit records the range of versions that a file accepts.
func (p *planner) limit(at position, language environment.Ecosystem, versions string) {
	versions = strings.Trim(strings.Join(strings.Fields(versions), ""), ",")
	operator, version := cutOperator(strings.TrimSuffix(versions, ".*"))
	switch {
	case versions == "" || language != p.plan.Language:
	case (operator == "==" || operator == "=" || operator == "") && interpreterVersion.MatchString(version):
		p.pin(at, language, version)
	case len(versions) > maxValue || !versionRange.MatchString(versions):
		p.fail(at, msg.New("The version of %s is invalid. Correct it.", languageNames[language]))
	default:
		p.interpreter.limits = append(p.interpreter.limits, claim{at, versions})
	}
}

func minor(version string) string {
	r, _ := parseRelease(version)
	return r.format(2)
}

var bioconductorRelease = regexp.MustCompile(`^3\.\d{1,2}$`)

// setBioconductor returns the range of R versions for which the release is made.
func (p *planner) setBioconductor(at position, version string) string {
	if !bioconductorRelease.MatchString(version) {
		p.fail(at, msg.New("The version of %s is invalid. Correct it.", "Bioconductor"))
		return ""
	}
	p.plan.Bioconductor = version
	// Each R version has two releases: 3.1 and 3.2 for R 3.2, 3.11 and 3.12 for R 4.0.
	r, _ := parseRelease(version)
	major, n := 4, (r[1]-11)/2
	if r[1] < 11 {
		major, n = 3, (r[1]+3)/2
	}
	return fmt.Sprintf(">=%d.%d,<%d.%d", major, n, major, n+1)
}

var (
	pythonVersionLine = regexp.MustCompile(`(?i)^(?:c?python\s*[-@=]*\s*)?(\d+\.\d+(?:\.\d+)?)(?:$|[-/\s#a-z])`)
	rRuntimeLine      = regexp.MustCompile(`(?i)^r(?:-(\d+\.\d+(?:\.\d+)?))?(-\d{4}-\d\d-\d\d)?$`)
)

// readVersionFiles reads the versions that apply whichever file has decided the packages.
func (p *planner) readVersionFiles() {
	if file := p.nearest("runtime.txt"); file != "" {
		p.readVersionFile(file)
	}
	if p.plan.Language == environment.R {
		if file := p.nearest("DESCRIPTION"); file != "" && !p.settled[file] {
			p.readRVersion(file)
		}
		return
	}
	if file := p.nearest(".python-version"); file != "" {
		p.readVersionFile(file)
	}
	if file := p.nearest("pyproject.toml"); file != "" && !p.settled[file] {
		p.limit(position{file: file}, environment.Python, p.parsePyproject(file).python())
	}
	if script, ok := p.inlineMetadata(); ok && !p.settled[p.main] {
		p.limit(position{file: p.main}, environment.Python, script.RequiresPython)
		if len(script.Dependencies) > 0 {
			p.warn(position{file: p.main}, msg.New("The packages in the script's metadata are not used, because %s "+
				"takes precedence. List them there.", p.declared[environment.Python]))
		}
	}
	if file := p.nearest("manifest.json"); file != "" {
		p.readManifestPython(file)
	}
}

func (p *planner) readVersionFile(file string) {
	at, line := position{file: file}, ""
	for text := range strings.Lines(p.text(file, maxDeclaration)) {
		at.line++
		if line = strings.TrimSpace(text); line != "" && line[0] != '#' {
			break
		}
	}
	// rsconnect also accepts a range in .python-version.
	if versions := strings.ReplaceAll(line, " ", ""); pythonRange.MatchString(versions) &&
		p.plan.Language == environment.Python {
		p.use(file)
		p.limit(at, environment.Python, versions)
		return
	}
	python, r := pythonVersionLine.FindStringSubmatch(line), rRuntimeLine.FindStringSubmatch(line)
	switch {
	case python != nil && p.plan.Language == environment.Python:
		p.use(file)
		p.pin(at, environment.Python, python[1])
	case r != nil && (p.plan.Language == environment.R || p.declared[environment.R] != ""):
		p.settled[file] = true
		if r[1] != "" {
			p.use(file)
			p.pin(at, environment.R, r[1])
		}
		if r[2] != "" {
			p.warn(at, "The snapshot date is not used. To keep the package versions of that day, add renv.lock.")
		}
	case python == nil && r == nil:
		p.settled[file] = true
		example := map[string]string{"runtime.txt": "python-3.12, r-4.4", ".python-version": "3.12"}
		p.warn(position{file: file}, msg.New("Not used, because it names no version that Kiosc knows. Examples: %s.",
			example[strings.ToLower(path.Base(file))]))
	}
}

func (p *planner) chooseInterpreter() {
	chosen := &p.plan.Interpreter
	for _, limit := range p.interpreter.limits {
		if chosen.Range = joinRanges(chosen.Range, limit.value); len(chosen.Range) > maxValue ||
			!everything.meets(chosen.Range) {
			p.failContradiction(limit, p.interpreter.limits[0])
			return
		}
	}
	packages := p.compiledPackages()
	if len(p.interpreter.pins) > 0 {
		p.choosePinned()
	} else {
		p.chooseInRange(packages)
	}
	if p.plan.Language == environment.Python && !series(chosen.Version).meets(">=3.6,<4") {
		p.fail(position{file: chosen.Origin}, msg.New("Python %s is not supported. Use a current version of Python 3, "+
			"or deploy your own image.", chosen.Version))
	}
	if missing := withoutBinaries(packages, minor(chosen.Version)); len(missing) > 0 {
		p.warnings = append(p.warnings, msg.New("The requested versions of %s have no binaries for Python %s, so the "+
			"installation can be slow or fail. Change the package versions or the Python version.", list(missing),
			minor(chosen.Version)))
	}
}

func (p *planner) choosePinned() {
	best := p.interpreter.pins[0]
	for _, pin := range p.interpreter.pins {
		if minor(pin.value) != minor(best.value) {
			p.failContradiction(pin, best)
		} else if best.value == minor(best.value) && pin.value != best.value {
			best = pin
		}
	}
	for _, limit := range p.interpreter.limits {
		if !series(best.value).meets(limit.value) {
			p.failContradiction(best, limit)
		}
	}
	chosen := &p.plan.Interpreter
	chosen.Version, chosen.Pinned, chosen.Origin = best.value, true, best.at.file
}

// chooseInRange takes the most preferred of the versions for which the fewest packages must be compiled.
func (p *planner) chooseInRange(packages []binaries) {
	chosen, versions := &p.plan.Interpreter, preferred[p.plan.Language]
	allowed := slices.DeleteFunc(slices.Clone(versions), func(v string) bool { return !series(v).meets(chosen.Range) })
	if len(allowed) == 0 {
		allowed = []string{outsidePreferred(chosen.Range)}
	}
	chosen.Version = slices.MinFunc(allowed, func(a, b string) int {
		return len(withoutBinaries(packages, a)) - len(withoutBinaries(packages, b))
	})
	chosen.Origin = environment.FromDefault
	if chosen.Version != allowed[0] {
		chosen.Origin = environment.FromPins
	} else if chosen.Version != versions[0] {
		i := slices.IndexFunc(p.interpreter.limits, func(c claim) bool { return !series(versions[0]).meets(c.value) })
		chosen.Origin = p.interpreter.limits[max(i, 0)].at.file
	}
}

// outsidePreferred returns a version in a range that is newer or older than all preferred ones.
func outsidePreferred(versions string) string {
	first, _, _ := strings.Cut(versions, "|")
	s := everything
	for clause := range strings.SplitSeq(first, ",") {
		s = s.narrow(clause)
	}
	if s.low == (release{}) && s.high[1] > 0 {
		return release{s.high[0], s.high[1] - 1}.format(2)
	}
	return s.low.format(2)
}

func (p *planner) failContradiction(a, b claim) {
	language := languageNames[p.plan.Language]
	p.fail(a.at, msg.New("%s %s contradicts %s %s in %s. Change one of them.", language, a.value, language, b.value,
		b.at.file))
}
