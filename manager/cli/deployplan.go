package cli

import (
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/environment/derive"
	"kiosc/cluster/environment/summary"
	"kiosc/cluster/msg"
	"kiosc/manager/client"
)

// summarize completes a dry run with what depends on the content of the files, which the manager has not seen.
func (s *codeSource) summarize(d *client.Deployment) error {
	e := d.Environment
	if e == nil { // an earlier release
		return nil
	}
	settings := summary.Settings{
		Repository:     e.Repository,
		Tag:            e.Tag,
		InstallCommand: e.InstallCommand,
		LockFile:       e.LockFile,
		MainFile:       orEmpty(d.MainFile),
		Framework:      e.Framework,
		StockImage:     e.StockImage,
		Fallback:       e.Fallback,
	}
	if e.Advice != "" {
		settings.Advice = msg.Verbatim(e.Advice)
	}
	found, err := summary.Of(s.Index, s.readFile, settings)
	if err != nil {
		return err
	}
	d.Warnings = append(d.Warnings, msg.Strings(found.Warnings)...)
	d.Notes = append(d.Notes, msg.Strings(found.Notes)...)
	if found.Dependencies == nil {
		return nil
	}
	d.Dependencies = dependenciesOf(found.Dependencies)
	isFile := func(source string) bool { return source != environment.FromCode }
	if !slices.ContainsFunc(d.Dependencies.Sources, isFile) && len(derive.Unused(s.Index)) == 0 {
		d.Warnings = append(d.Warnings, s.outerDependencies(settings.MainFile)...)
	}
	return nil
}

func (s *codeSource) readFile(f bundle.File) ([]byte, error) {
	r, err := s.Open(f.Path)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, f.Size))
}

func dependenciesOf(d *summary.Dependencies) *client.Dependencies {
	out := &client.Dependencies{
		Built:         d.Built,
		Language:      string(d.Language),
		Version:       d.Version,
		VersionSource: d.VersionSource,
		Sources:       append([]string{}, d.Sources...),
		Packages:      []client.Requirement{},
	}
	for _, p := range d.Packages {
		out.Packages = append(out.Packages, client.Requirement(p))
	}
	return out
}

// outerDependencies warns about the nearest dependency files above the deployed folder, within its Git repository.
func (s *codeSource) outerDependencies(mainFile string) []string {
	var dir string
	var files []string
	for at := s.dir; ; {
		if _, err := os.Lstat(filepath.Join(at, ".git")); at == "" || err == nil {
			break
		}
		if at == filepath.Dir(at) {
			return nil
		}
		if at = filepath.Dir(at); files == nil {
			dir, files = at, dependencyFilesIn(at)
		}
	}
	if files == nil {
		return nil
	}
	remedy := "deploy that folder"
	if inner, err := filepath.Rel(dir, s.dir); err == nil && mainFile != "" {
		remedy += " with --main-file " + shellWord(path.Join(filepath.ToSlash(inner), mainFile))
	}
	return []string{fmt.Sprintf("The deployed folder has no dependency file, but %s has %s. To use that, %s.", dir,
		strings.Join(files, ", "), remedy)}
}

func dependencyFilesIn(dir string) []string {
	entries, _ := os.ReadDir(dir) // an unreadable folder needs no warning
	var index bundle.Index
	for _, entry := range entries {
		if !entry.IsDir() {
			index = append(index, bundle.File{Path: entry.Name()})
		}
	}
	return derive.Unused(index)
}

// planWidth is the column at which lists of packages wrap.
const planWidth = 100

// printPlan prints the runtime, the main file, the interpreter and all packages, each with its source.
func printPlan(w io.Writer, d client.Deployment) {
	var lines []string
	add := func(label, value string, source msg.Text) {
		if source != "" {
			value += " (" + source.String() + ")"
		}
		lines = append(lines, fmt.Sprintf("  %-12s %s", label+":", plain(value)))
	}
	if d.Runtime != nil && d.RuntimeSource != nil {
		add("Template", *d.Runtime, summary.Choice(*d.RuntimeSource).Text())
	}
	if d.MainFile != nil {
		add("Main file", *d.MainFile, summary.Choice(orEmpty(d.MainFileSource)).Text())
	}
	if deps := d.Dependencies; deps != nil {
		add("Interpreter", interpreterOf(deps), summary.Origin(deps.VersionSource))
		for _, group := range groupsOf(deps) {
			lines = append(lines, "  Packages "+plain(summary.Origin(group.Source).String())+":")
			lines = append(lines, wrapList(group.Packages, "    ")...)
		}
	}
	if len(lines) > 0 {
		fmt.Fprintf(w, "\nPlan:\n%s\n", strings.Join(lines, "\n"))
	}
}

// printBriefPlan counts the packages instead of listing them.
func printBriefPlan(w io.Writer, d client.Deployment) {
	deps := d.Dependencies
	if deps == nil {
		return
	}
	if d.MainFile != nil {
		fmt.Fprintf(w, "  Main file: %s (%s)\n", plain(*d.MainFile), summary.Choice(orEmpty(d.MainFileSource)).Text())
	}
	fmt.Fprintf(w, "  Interpreter: %s (%s)\n", plain(interpreterOf(deps)),
		plain(summary.Origin(deps.VersionSource).String()))
	var counts []string
	for _, group := range groupsOf(deps) {
		counts = append(counts, fmt.Sprint(len(group.Packages), " ", summary.Origin(group.Source)))
	}
	if len(counts) > 0 {
		fmt.Fprintf(w, "  Packages: %s\n", plain(strings.Join(counts, ", ")))
	}
}

func interpreterOf(d *client.Dependencies) string {
	return summary.Interpreter(environment.Ecosystem(d.Language), d.Version)
}

func groupsOf(d *client.Dependencies) []summary.Group {
	all := summary.Dependencies{Sources: d.Sources, VersionSource: d.VersionSource}
	for _, p := range d.Packages {
		all.Packages = append(all.Packages, summary.Package(p))
	}
	return all.Groups()
}

// wrapList joins items with commas, and breaks lines only between them.
func wrapList(items []string, indent string) (lines []string) {
	if len(items) == 0 {
		return []string{indent + "(none)"}
	}
	for i, item := range items {
		if item = plain(item); i < len(items)-1 {
			item += ","
		}
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(item) <= planWidth {
			lines[last] += " " + item
		} else {
			lines = append(lines, indent+item)
		}
	}
	return lines
}
