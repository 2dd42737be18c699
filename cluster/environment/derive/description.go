package derive

import (
	"path"
	"regexp"
	"strings"

	"kiosc/cluster/environment"
)

// field is a field of DESCRIPTION.
type field struct {
	at    position
	lines []string
}

func (f *field) entries() (entries []string) {
	if f == nil {
		return nil
	}
	for entry := range strings.SplitSeq(strings.Join(f.lines, " "), ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}

var (
	fieldStart  = regexp.MustCompile(`^([A-Za-z][\w@/.-]*)\s*:(.*)`)
	rDependency = regexp.MustCompile(`^([\w.]+)\s*(?:\(([^()]*)\))?$`)
)

// parseDescription is more lenient than R about indentation, because R never reads the DESCRIPTION of many apps.
func (p *planner) parseDescription(file string) map[string]*field {
	fields, current := map[string]*field{}, &field{}
	for i, line := range strings.Split(p.text(file, maxDeclaration), "\n") {
		if match := fieldStart.FindStringSubmatch(line); match != nil && !strings.HasPrefix(match[2], ":") {
			current, line = &field{at: position{file, i + 1}}, match[2]
			fields[match[1]] = current
		}
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			current.lines = append(current.lines, line)
		}
	}
	return fields
}

// findOwnRPackage notes the name of the package that the app is, or is part of.
func (p *planner) findOwnRPackage() {
	if file := p.nearest("DESCRIPTION"); file != "" {
		if name := p.parseDescription(file)["Package"].entries(); len(name) == 1 {
			p.own[key(environment.R, name[0])] = true
			p.rPackageCode = p.below(path.Join(path.Dir(file), "R"), ".r")
		}
	}
}

func (p *planner) readDescription(file string) (declares bool) {
	fields := p.parseDescription(file)
	for _, name := range []string{"Depends", "Imports", "LinkingTo"} {
		for _, entry := range fields[name].entries() {
			at, match := fields[name].at, rDependency.FindStringSubmatch(entry)
			if match == nil {
				p.fail(at, "A package is invalid. Separate the packages with commas, as in: shiny, DT (>= 0.30)")
				return false
			}
			if p.use(file); match[1] == "R" {
				p.limit(at, environment.R, match[2])
				continue
			}
			r := environment.Requirement{Ecosystem: environment.R, Name: match[1]}
			setRVersion(&r, match[2])
			p.add(at, r)
			declares = true
		}
	}
	if !declares {
		return false
	}
	// biocViews needs nothing, because every environment has Bioconductor's repositories.
	for _, entry := range fields["Additional_repositories"].entries() {
		p.addRRepository(fields["Additional_repositories"].at, "", entry)
	}
	p.addRemotes(fields)
	return true
}

// addRemotes skips the remotes of packages that are only suggested.
func (p *planner) addRemotes(fields map[string]*field) {
	suggested := map[string]bool{}
	for _, entry := range fields["Suggests"].entries() {
		if match := rDependency.FindStringSubmatch(entry); match != nil && !p.installs(environment.R, match[1]) {
			suggested[key(environment.R, match[1])] = true
		}
	}
	for _, entry := range fields["Remotes"].entries() {
		location, _, _ := strings.Cut(entry, "@")
		if !suggested[key(environment.R, location[strings.LastIndexAny(location, "/:")+1:])] {
			p.addReference(fields["Remotes"].at, entry, nil)
		}
	}
}

// readRVersion takes only the version of R from a DESCRIPTION.
func (p *planner) readRVersion(file string) {
	depends := p.parseDescription(file)["Depends"]
	for _, entry := range depends.entries() {
		if match := rDependency.FindStringSubmatch(entry); match != nil && match[1] == "R" {
			p.limit(depends.at, environment.R, match[2])
		}
	}
}
