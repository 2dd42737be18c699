// Package derive finds the environment that a folder needs, from its dependency files and its code.
//
// Invariants:
//   - Nothing in the folder is executed, and nothing outside it is read.
//   - The number and size of the files that are read, and the size of a plan, are limited.
//   - Every name, version, marker and URL in a plan is validated, so none can be an option or code for the builder.
//   - Errors and warnings quote only paths, validated names and versions, because other text can hold credentials.
//   - A plan does not depend on where or how often the code names a package.
package derive

import (
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// planner collects a plan. After its first error it reads no more files, so its methods return no errors.
type planner struct {
	folder
	report
	plan         environment.Plan
	main         string
	requirements map[string]*environment.Requirement
	// checks counts the entries, which can repeat a package.
	checks      int
	interpreter interpreter
	// declared is the file that decides the packages of a language. locked is set if it lists all of them.
	declared map[environment.Ecosystem]string
	locked   map[environment.Ecosystem]bool
	// own has the keys of the packages whose code is in the folder.
	own        map[string]bool
	pyprojects map[string]*pyproject
	// projects are the Python projects that have been added, each with its extras.
	projects []string
	// rPackageCode has the code of the R package that the app is, as with golem.
	rPackageCode []string
	// settled has the dependency files that need no warning.
	settled map[string]bool
}

// Plan returns what the app with a main file needs. mainFile is optional. read returns the content of a regular file.
// A fault in the folder is a fault.Invalid error.
func Plan(index bundle.Index, read func(bundle.File) ([]byte, error), mainFile string,
	f environment.Framework) (environment.Plan, error) {
	p := &planner{
		folder:       newFolder(index, read),
		main:         mainFile,
		requirements: map[string]*environment.Requirement{},
		declared:     map[environment.Ecosystem]string{},
		locked:       map[environment.Ecosystem]bool{},
		pyprojects:   map[string]*pyproject{},
		own:          map[string]bool{},
		settled:      map[string]bool{},
	}
	framework := p.parseFramework(f)
	p.plan.Language = p.language(framework)
	if !p.readDecidingManifest() {
		p.readDeclarations(p.plan.Language)
		p.readVersionFiles()
	}
	p.addFramework(framework)
	p.addFromCode()
	p.plan.Requirements = p.sortedRequirements()
	p.chooseInterpreter()
	p.warnOfUnused()
	if p.err != nil {
		return environment.Plan{}, p.err
	}
	p.plan.Warnings = p.allWarnings()
	return p.plan, nil
}

func (p *planner) parseFramework(f environment.Framework) (packages []environment.Requirement) {
	for _, word := range f {
		ecosystem, name, _ := strings.Cut(word, ":")
		r := environment.Requirement{Ecosystem: environment.Ecosystem(ecosystem), Name: name}
		if r.Ecosystem == environment.Python {
			r, _ = parseRequirement(name)
		}
		if !validName(r.Ecosystem, r.Name) || r.URL != "" {
			p.err = fault.New(fault.Invalid, msg.New("The install command %s takes only packages such as python:dash, "+
				"r:shiny or conda:quarto. Correct the command.", environment.Command))
			return nil
		}
		r.Origin = environment.FromRuntime
		packages = append(packages, r)
	}
	return packages
}

// language is that of the framework, or of the main file if the framework has both or none.
func (p *planner) language(framework []environment.Requirement) environment.Ecosystem {
	has := func(e environment.Ecosystem) bool {
		return slices.ContainsFunc(framework, func(r environment.Requirement) bool { return r.Ecosystem == e })
	}
	isR := has(environment.R)
	if isR == has(environment.Python) {
		code := p.code(p.main)
		isR = code.r != "" || extension(p.main) == ".r" || extension(p.main) == ".rmd"
	}
	if isR {
		return environment.R
	}
	return environment.Python
}

func (p *planner) addFramework(framework []environment.Requirement) {
	if len(p.rPackageCode) > 0 {
		// The app is a package that is not installed, so its launcher loads it from the source.
		framework = append(framework, environment.Requirement{Ecosystem: environment.R, Name: "pkgload",
			Origin: environment.FromRuntime})
	}
	for _, r := range framework {
		if r.Ecosystem != environment.Conda && r.Ecosystem != p.plan.Language {
			continue
		}
		if len(r.Extras) > 0 || !p.installs(r.Ecosystem, r.Name) {
			p.add(position{file: environment.FromRuntime}, r)
		}
	}
}

// use records a dependency file that contributes to the plan.
func (p *planner) use(file string) {
	p.settled[file] = true
	if !slices.Contains(p.plan.Sources, file) {
		p.plan.Sources = append(p.plan.Sources, file)
	}
}

func extension(file string) string { return strings.ToLower(path.Ext(file)) }
