// Package summary tells users what a deployment will install, and what it will ignore.
//
// A summary is a pure function of the files and the settings, so a dry run in the CLI shows the same as the manager.
package summary

import (
	"cmp"
	"slices"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/environment/derive"
	"kiosc/cluster/msg"
)

// FromImage is the origin of an interpreter that the settings' image provides.
const FromImage = "image"

// Settings are those of an app that decide its environment.
type Settings struct {
	Repository, Tag, InstallCommand, LockFile, MainFile string
	// Framework is that of the runtime, if it is known. One in InstallCommand takes precedence.
	Framework environment.Framework
	// StockImage means that nobody has chosen the image, so it need not have the app's packages.
	StockImage bool
	// Advice says how to get a built environment. Fallback means that the site prevents one.
	Advice   msg.Text
	Fallback bool
}

// Summary describes the environment of a deployment.
type Summary struct {
	// Dependencies is nil if the language is unknown, as for a static site.
	Dependencies *Dependencies
	// Notes need no action.
	Warnings, Notes []msg.Text
}

// Dependencies are the interpreter and the packages that a deployment asks for.
type Dependencies struct {
	// Built means that Kiosc builds the environment. Otherwise, the image has the interpreter.
	Built    bool
	Language environment.Ecosystem
	// Version is empty for an unknown image. VersionSource is an environment.Interpreter's origin, or FromImage.
	Version, VersionSource string
	// Sources are paths of files, and environment.FromCode.
	Sources  []string
	Packages []Package
}

// Package is a requested package. Source is the origin of an environment.Requirement.
type Package struct {
	Name, Version, Range, Ecosystem, Source string
}

// Reader returns the content of a regular file.
type Reader = func(bundle.File) ([]byte, error)

// Of describes a folder. It fails only if Kiosc would build the environment and cannot derive the plan.
func Of(index bundle.Index, read Reader, s Settings) (Summary, error) {
	framework, built := environment.ParseCommand(s.InstallCommand)
	if !built {
		return ofImage(index, read, &s), nil
	}
	plan, err := derive.Plan(index, read, s.MainFile, framework)
	if err != nil {
		return Summary{}, err
	}
	return Summary{Warnings: plan.Warnings, Dependencies: &Dependencies{
		Built:         true,
		Language:      plan.Language,
		Version:       plan.Interpreter.Version,
		VersionSource: plan.Interpreter.Origin,
		Sources:       plan.Sources,
		Packages:      packagesOf(&plan),
	}}, nil
}

// OfNames is Of for a folder whose content is unknown. It has no dependencies.
func OfNames(index bundle.Index, s Settings) (out Summary) {
	if _, built := environment.ParseCommand(s.InstallCommand); !built {
		out.Warnings = s.ignored(index)
		out.advise(&s)
	}
	return out
}

// packagesOf returns the packages of some origins, or of all.
func packagesOf(plan *environment.Plan, origins ...string) (list []Package) {
	for _, r := range plan.Requirements {
		p := Package{r.Name, r.Version, r.Range, string(r.Ecosystem), r.Origin}
		if !r.Constraint && (len(origins) == 0 || slices.Contains(origins, r.Origin)) && !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}

// Interpreter returns the language's name and the version, such as "Python 3.12".
func Interpreter(language environment.Ecosystem, version string) string {
	name := cmp.Or(map[environment.Ecosystem]string{environment.Python: "Python", environment.R: "R"}[language],
		string(language))
	if version == "" {
		return name
	}
	return name + " " + version
}

// Origin names the source of a package or an interpreter version.
func Origin(source string) msg.Text {
	switch source {
	case environment.FromCode:
		return "found in the code"
	case environment.FromRuntime:
		return "needed by the template"
	case environment.FromDefault:
		return "the default"
	case environment.FromPins:
		return "chosen for the pinned packages"
	case FromImage:
		return "from the image"
	}
	return msg.New("from %s", source)
}

// Group has the packages of one source, each with its version or range.
type Group struct {
	Source   string
	Packages []string
}

// Groups sorts the packages by source: files, then the code, then the runtime. A file that decides neither a package
// nor the interpreter gets an empty group, so that each used file is shown.
func (d *Dependencies) Groups() (groups []Group) {
	for _, file := range d.Sources {
		if file != environment.FromCode && file != d.VersionSource {
			groups = append(groups, Group{Source: file})
		}
	}
	for _, p := range d.Packages {
		at := slices.IndexFunc(groups, func(g Group) bool { return g.Source == p.Source })
		if at < 0 {
			at, groups = len(groups), append(groups, Group{Source: p.Source})
		}
		text := p.Name
		if version := cmp.Or(p.Version, p.Range); version != "" {
			text += " " + version
		}
		groups[at].Packages = append(groups[at].Packages, text)
	}
	rank := map[string]int{environment.FromCode: 1, environment.FromRuntime: 2}
	slices.SortFunc(groups, func(a, b Group) int {
		return cmp.Or(rank[a.Source]-rank[b.Source], cmp.Compare(a.Source, b.Source))
	})
	return groups
}
