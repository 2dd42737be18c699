package deploy

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/msg"
	"kiosc/manager/service/timeline"
)

// verdict is the result of detection. Kiosc may decide only if it has one candidate and no doubt.
type verdict struct {
	candidates []Candidate
	// doubt is the reason to ask, with the remedy.
	doubt msg.Text
	// others are the apps that have lost.
	others []Candidate
}

// detect looks for the app in a folder.
func (s *survey) detect(index bundle.Index) verdict {
	findings := s.withoutParts()
	top := s.atTop(findings)
	apps, others := s.apps(findings)
	others = slices.DeleteFunc(others, func(f bundle.Finding) bool { // the app's own modules and pages
		return f.Priority <= weakPriority || f.Priority < usualPriority && f.Runtime == apps[0].Runtime
	})
	switch isFallback := slices.ContainsFunc(top, isReport); {
	case len(top) > 0 && !isFallback && top[0].Priority <= bundle.MaxReportPriority: // a rule of the site's own
		return verdict{candidates: s.candidates(top)}
	case len(apps) == 0:
		return s.withoutApp(index, top)
	case isFallback && (top[0].Priority >= renderedPriority || isExample(apps[0].Folder)):
		// A website with an app in a subfolder, or notebooks or reports with an example
		return verdict{candidates: s.candidates(slices.Concat(apps, top))}
	}
	v := verdict{candidates: s.candidates(apps), others: s.candidates(others)}
	if outer := cmp.Or(s.codeAbove(apps[0].Folder), callerOf(apps[0], index)); len(v.candidates) == 1 && outer != "" {
		v.doubt = msg.New("The app could be %s or %s. Choose the main file.", outer, v.candidates[0].MainFile)
		if path.Ext(v.candidates[0].MainFile) == path.Ext(outer) {
			v.candidates = append(v.candidates, Candidate{v.candidates[0].Runtime, outer})
		}
	}
	return v
}

func isExample(folder string) bool {
	return slices.ContainsFunc(strings.Split(strings.ToLower(folder), "/"), func(name string) bool {
		return slices.Contains([]string{"example", "demo", "sample", "tutorial"}, strings.TrimSuffix(name, "s"))
	})
}

// detectFile finds the runtime for a main file that the user has chosen.
func (s *survey) detectFile(index bundle.Index, file string) verdict {
	folder := s.detect(index)
	if len(folder.candidates) == 1 && folder.doubt == "" && s.isOwn(folder.candidates[0].Runtime) {
		return verdict{candidates: []Candidate{{folder.candidates[0].Runtime, file}}} // its rule may name another file
	}
	if own, _ := s.leaders(ofFile(s.withoutParts(), file)); len(own) > 0 {
		return verdict{candidates: s.candidates(own)}
	}
	var v verdict
	extension := strings.ToLower(path.Ext(file))
	if extension == ".qmd" || extension == ".rmd" {
		return verdict{doubt: renderHint(file)}
	}
	isCode := extension == ".py" || extension == ".r"
	for _, c := range folder.candidates { // the file may start the app that its modules create
		fits := !isCode || strings.EqualFold(path.Ext(c.MainFile), extension)
		if c.MainFile = file; fits && !slices.Contains(v.candidates, c) {
			v.candidates = append(v.candidates, c)
		}
	}
	if !isCode {
		v.doubt = folder.doubt
	}
	return v
}

// withoutApp decides on reports and notebooks. A static site publishes the source and Jupyter opens a shell, so neither
// is chosen beside code that may be an app.
func (s *survey) withoutApp(index bundle.Index, top []bundle.Finding) verdict {
	v := verdict{candidates: s.candidates(top)}
	code := s.signs[bundle.AppCode]
	switch source := s.unrendered(index, top); {
	case len(code) > 0 && len(top) > 0:
		v.doubt = msg.New("%s may belong to an app that no template matches. A static site would publish its source, "+
			"and Jupyter would give its users a shell. Choose the template.", code[0].Files[0])
	case source != "":
		v.doubt = renderHint(source)
	case len(top) == 0 && len(code) == 0:
		v.candidates = s.candidates(s.deeperReports())
		if len(v.candidates) > 0 {
			v.doubt = "No app was found, only HTML files or notebooks in subfolders. Choose the template and the " +
				"main file."
		}
	}
	return v
}

func (s *survey) deeperReports() (list []bundle.Finding) {
	for _, f := range s.findings {
		if isReport(f) && !bundle.IsAuxiliary(f.Folder) &&
			!slices.ContainsFunc(list, func(l bundle.Finding) bool { return l.Runtime == f.Runtime }) {
			list = append(list, f)
		}
	}
	return list
}

// unrendered returns the configuration or the source of a report that has no output, or "".
func (s *survey) unrendered(index bundle.Index, top []bundle.Finding) (source string) {
	if len(top) > 0 && top[0].Priority >= renderedPriority {
		return ""
	}
	for _, f := range slices.Concat(s.signs[bundle.ReportProject], s.signs[bundle.Report]) {
		for _, file := range f.Files {
			stem := strings.TrimSuffix(file, path.Ext(file))
			if _, rendered := index.Find(stem + ".html"); rendered {
				return ""
			}
			if (f.Folder == "." || len(top) == 0) && !strings.EqualFold(path.Base(stem), "readme") {
				source = cmp.Or(source, file)
			}
		}
	}
	return source
}

func renderHint(source string) msg.Text {
	var command string
	switch name := strings.ToLower(path.Base(source)); {
	case strings.HasPrefix(name, "_quarto."):
		command = "quarto render"
	case name == "_site.yml":
		command = "rmarkdown::render_site()"
	case name == "_bookdown.yml":
		command = "bookdown::render_book()"
	case path.Ext(name) == ".qmd":
		command = `quarto render "` + source + `"`
	default:
		command = `rmarkdown::render("` + source + `")`
	}
	return msg.New("%s belongs to a report that has not been rendered. Run %s on your computer, then deploy the HTML "+
		"file or the output folder, such as _site. Kiosc runs only documents with a Shiny runtime.", source, command)
}

// codeAbove returns a Python file in a folder above an app that may be the real one, or "".
func (s *survey) codeAbove(folder string) string {
	above := foldersAbove(folder)
	for _, f := range s.signs[bundle.AppCode] {
		if slices.Contains(above, f.Folder) && path.Ext(f.Files[0]) == ".py" {
			return f.Files[0]
		}
	}
	return ""
}

// callerOf returns a file with a usual name beside one that only imports a framework, or "". If such a module were run
// instead, it would show an empty page, which no check can tell from a working app.
func callerOf(f bundle.Finding, index bundle.Index) string {
	for _, name := range []string{"app.py", "main.py"} {
		file := path.Join(f.Folder, name)
		if _, ok := index.FindContent(file); ok && f.Priority <= weakPriority && !slices.Contains(f.Files, file) {
			return file
		}
	}
	return ""
}

func (s *survey) candidates(findings []bundle.Finding) (list []Candidate) {
	seen := make(map[Candidate]bool)
	for _, f := range findings {
		files, r := f.Files, s.runtimes[f.Runtime]
		if !usesMainFile(&r.Spec) || len(files) > 1 && !needsMainFile(&r.Spec, r) && f.Folder == "." {
			files = []string{""}
		}
		for _, file := range files {
			if c := (Candidate{f.Runtime, file}); !seen[c] {
				seen[c], list = true, append(list, c)
			}
		}
	}
	return list
}

// isOwn reports whether a runtime is a site's or project's that stands in for no other.
func (s *survey) isOwn(runtime string) bool {
	r := s.runtimes[runtime]
	return r.Scope != bundle.BuiltInScope && len(r.Replaces) == 0
}

func isReport(f bundle.Finding) bool {
	return f.Priority <= bundle.MaxReportPriority &&
		(f.Runtime == staticRuntime || f.Runtime == jupyterRuntime || f.Runtime == voilaRuntime)
}

// listOf names apps, as in "app.R (shiny), jupyter".
func listOf(candidates []Candidate) string {
	var names []string
	for _, c := range candidates {
		if names = append(names, c.Runtime); c.MainFile != "" {
			names[len(names)-1] = c.MainFile + " (" + c.Runtime + ")"
		}
	}
	return timeline.ShortList(names)
}
