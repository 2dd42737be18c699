package deploy

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/spec"
	"kiosc/manager/service/templates"
)

// Priorities of findings; apps.detectionRules has the scale.
const (
	renderedPriority = 60
	// weakPriority is for a file that only imports a framework.
	weakPriority = 75
	// usualPriority is for a file with the usual name.
	usualPriority = 100
)

// The runtimes that detection treats specially.
const (
	staticRuntime  = "static"
	jupyterRuntime = "jupyter"
	voilaRuntime   = "voila"
	dashRuntime    = "dash"
	flaskRuntime   = "flask"
	fastAPIRuntime = "fastapi"
)

// survey is what the detection rules find in a folder. It depends only on names and bundle.Hits, so a dry run has the
// same one as the deployment.
type survey struct {
	runtimes map[string]*templates.Runtime
	// findings are sorted by descending priority.
	findings []bundle.Finding
	// signs has the files of each sign, outside auxiliary folders.
	signs map[string][]bundle.Finding
}

func newSurvey(all []templates.Runtime, index bundle.Index, hits bundle.Hits) (*survey, error) {
	found, err := bundle.Find(templates.Rules(all...), index, hits)
	if err != nil {
		return nil, err
	}
	s := &survey{runtimes: make(map[string]*templates.Runtime), signs: make(map[string][]bundle.Finding)}
	for i := range all {
		s.runtimes[all[i].Name] = &all[i]
	}
	for _, f := range found {
		if s.runtimes[f.Runtime] != nil {
			s.findings = append(s.findings, f)
		} else if !bundle.IsAuxiliary(f.Folder) {
			s.signs[f.Runtime] = append(s.signs[f.Runtime], f)
		}
	}
	if _, ok := index.Find(hits.Unread); ok {
		unread := bundle.Finding{Folder: path.Dir(hits.Unread), Files: []string{hits.Unread}}
		s.signs[bundle.AppCode] = append(s.signs[bundle.AppCode], unread)
	}
	s.applySigns()
	s.dropErrorPages()
	return s, nil
}

// dropErrorPages keeps 404.html from competing with a report for the start page.
func (s *survey) dropErrorPages() {
	var kept []bundle.Finding
	hasReport := false
	for _, f := range s.findings {
		if f.Runtime == staticRuntime {
			f.Files = slices.DeleteFunc(slices.Clone(f.Files), func(file string) bool {
				return path.Base(file) == "404.html"
			})
			if len(f.Files) == 0 {
				continue
			}
			hasReport = true
		}
		kept = append(kept, f)
	}
	if hasReport {
		s.findings = kept
	}
}

// applySigns corrects the findings by what the rule of a single runtime cannot express.
func (s *survey) applySigns() {
	voila, entries := byFolder(s.signs[bundle.UsesVoila]), byFolder(s.signs[bundle.EntryPoint])
	isEntry, isProject := s.marks(bundle.EntryPoint), len(byFolder(s.signs[bundle.ReportProject])["."]) > 0
	for i, f := range s.findings {
		switch first := f.Files[0]; {
		case f.Runtime == voilaRuntime && nearest(voila, f.Folder) != nil:
			f.Priority = max(f.Priority, weakPriority+1)
		case f.Runtime == staticRuntime && isProject && path.Base(first) == "index.html" &&
			strings.Count(first, "/") == 1:
			f.Folder, f.Priority = ".", max(min(f.Priority, bundle.MaxReportPriority-1), renderedPriority+1)
			if strings.HasPrefix(first, "_") || strings.HasPrefix(first, "docs/") {
				f.Priority = bundle.MaxReportPriority // a usual output folder
			}
		case (f.Runtime == flaskRuntime || f.Runtime == fastAPIRuntime) && s.isBuiltIn(f) && !isEntry(first):
			// The entry point may configure the app and import its routes.
			if entry := nearest(entries, f.Folder); entry != nil && !bundle.IsAuxiliary(f.Folder) {
				f.Folder, f.Files = entry[0].Folder, entry[0].Files
				s.findings = append(s.findings, s.findings[i])
				s.findings[len(s.findings)-1].Priority = weakPriority // the user can still name that file
			}
		}
		s.findings[i] = f
	}
	slices.SortStableFunc(s.findings, func(a, b bundle.Finding) int { return cmp.Compare(b.Priority, a.Priority) })
}

// withoutParts drops Dash if it is part of a Flask site, and Flask if it is only the server of a Dash app.
func (s *survey) withoutParts() []bundle.Finding {
	isMounted, isHosted := s.marks(bundle.MountedDash), s.marks(bundle.HostedDash)
	hasFlask, hosts, dashFiles := false, make(map[string]bool), 0
	for _, f := range s.findings {
		hasFlask = hasFlask || f.Runtime == flaskRuntime && !bundle.IsAuxiliary(f.Folder)
		if f.Runtime != dashRuntime || f.Priority >= usualPriority || bundle.IsAuxiliary(f.Folder) {
			continue
		}
		for _, file := range f.Files { // each creates a Dash object
			if !isMounted(file) {
				dashFiles, hosts[f.Folder] = dashFiles+1, hosts[f.Folder] || isHosted(file)
			}
		}
	}
	onlyParts := hasFlask && dashFiles == 0 && len(s.signs[bundle.MountedDash]) > 0
	return slices.DeleteFunc(slices.Clone(s.findings), func(f bundle.Finding) bool {
		return s.isBuiltIn(f) && (f.Runtime == dashRuntime && onlyParts || f.Runtime == flaskRuntime && hosts[f.Folder])
	})
}

// apps returns the apps that fit equally well, and the others.
func (s *survey) apps(findings []bundle.Finding) (best, others []bundle.Finding) {
	folders := byFolder(slices.DeleteFunc(slices.Clone(findings), func(f bundle.Finding) bool {
		return f.Priority <= bundle.MaxReportPriority ||
			f.Folder != "." && (bundle.IsAuxiliary(f.Folder) || !usesMainFile(&s.runtimes[f.Runtime].Spec))
	}))
	// A weak finding may be a module of an app in another folder. The pages of an app are not apps.
	strong, aboveStrong := make(map[string][]bundle.Finding), make(map[string]bool)
	for folder, list := range folders {
		if path.Base(folder) == "pages" && folders[path.Dir(folder)] != nil {
			delete(folders, folder)
		} else if list[0].Priority > weakPriority {
			strong[folder] = list
			for _, above := range foldersAbove(folder) {
				aboveStrong[above] = true
			}
		}
	}
	if len(strong) == 0 {
		strong = folders
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		leaders, rest := s.leaders(folders[folder])
		switch nested := folder != "." && nearest(strong, path.Dir(folder)) != nil; {
		case nested || strong[folder] == nil && !aboveStrong[folder]:
			others = append(others, leaders...)
		default:
			best, others = append(best, leaders...), append(others, rest...)
		}
	}
	return best, others
}

// leaders returns the findings of a folder that have the highest priority, and the other apps. Only a usual name or a
// rule of the site's own decides between apps in different files.
func (s *survey) leaders(findings []bundle.Finding) (leaders, rest []bundle.Finding) {
	seen, claimed := make(map[string]bool), make(map[string]bool)
	for _, f := range findings {
		isClaimed := slices.ContainsFunc(f.Files, func(file string) bool { return claimed[file] })
		switch top := findings[0]; {
		case seen[f.Runtime]:
		case f.Priority == top.Priority:
			leaders = append(leaders, f)
		case isClaimed:
		case top.Priority < usualPriority && f.Priority > weakPriority && s.isBuiltIn(top):
			leaders = append(leaders, f)
		default:
			rest = append(rest, f)
		}
		seen[f.Runtime] = true
		for _, file := range f.Files {
			claimed[file] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(leaders), func(f bundle.Finding) bool {
		return slices.ContainsFunc(leaders, func(other bundle.Finding) bool {
			return s.runtimes[other.Runtime].Scope.NarrowerThan(s.runtimes[f.Runtime].Scope) &&
				slices.Equal(other.Files, f.Files)
		})
	}), rest
}

// atTop returns the best findings of the top folder, which may be reports or notebooks.
func (s *survey) atTop(findings []bundle.Finding) []bundle.Finding {
	leaders, _ := s.leaders(byFolder(findings)["."])
	return leaders
}

// mainFiles returns the files that could start the app with a runtime.
func (s *survey) mainFiles(runtime string) (files []string) {
	own := slices.DeleteFunc(slices.Clone(s.findings), func(f bundle.Finding) bool { return f.Runtime != runtime })
	best, _ := s.apps(own)
	if len(best) == 0 {
		best = s.atTop(own)
	}
	for _, f := range best {
		files = append(files, f.Files...)
	}
	return files
}

// ofFile returns the findings that include a file, reduced to that file.
func ofFile(findings []bundle.Finding, file string) (list []bundle.Finding) {
	for _, f := range findings {
		if slices.Contains(f.Files, file) {
			f.Files = []string{file}
			list = append(list, f)
		}
	}
	return list
}

// marks returns a test for the files of a sign.
func (s *survey) marks(sign string) func(file string) bool {
	marked := make(map[string]bool)
	for _, f := range s.signs[sign] {
		for _, file := range f.Files {
			marked[file] = true
		}
	}
	return func(file string) bool { return marked[file] }
}

func (s *survey) isBuiltIn(f bundle.Finding) bool {
	return s.runtimes[f.Runtime].Scope == bundle.BuiltInScope
}

func usesMainFile(s *spec.Spec) bool {
	return strings.Contains(s.Command+s.Entrypoint+string(s.Environment), spec.MainFilePlaceholder)
}

func byFolder(findings []bundle.Finding) map[string][]bundle.Finding {
	folders := make(map[string][]bundle.Finding)
	for _, f := range findings {
		folders[f.Folder] = append(folders[f.Folder], f)
	}
	return folders
}

// nearest returns the findings of a folder, or else of the closest one above it.
func nearest(folders map[string][]bundle.Finding, folder string) []bundle.Finding {
	for folders[folder] == nil && folder != "." {
		folder = path.Dir(folder)
	}
	return folders[folder]
}

func foldersAbove(folder string) (above []string) {
	for folder != "." {
		folder = path.Dir(folder)
		above = append(above, folder)
	}
	return above
}
