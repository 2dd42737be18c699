package derive

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/textfile"
)

// The repositories that every R environment has, and that a site's mirrors replace.
const (
	cran         = "CRAN"
	bioconductor = "Bioconductor"
)

var (
	cranNames = set("cran rspm ppm p3m")
	// cranHosts are public mirrors. A private repository can have "cran" in its URL too, so that is not enough.
	cranHosts = regexp.MustCompile(`^((cran|cloud)[\w.]*\.r-project\.org|cran\.(rstudio|posit|microsoft)\.(com|co)|` +
		`packagemanager\.(rstudio\.com|posit\.co)|p3m\.dev|mran\.(microsoft|revolutionanalytics)\.com)$`)
	cranMirror = regexp.MustCompile(`^https?://cran\.|/(CRAN|cran)/?$`)
)

// addRRepository returns the name of a repository in the plan. Both arguments are optional.
func (p *planner) addRRepository(at position, name, address string) string {
	switch lower := strings.ToLower(name); {
	case strings.HasPrefix(lower, "bioc") && (address == "" || strings.Contains(address, "/packages/")),
		strings.HasSuffix("."+hostOf(address), ".bioconductor.org"):
		return bioconductor
	case cranNames[lower] && (lower == "cran" || address == ""), cranHosts.MatchString(hostOf(address)),
		name == "" && cranMirror.MatchString(address), address == "@CRAN@":
		return cran
	case address == "":
		return ""
	case hostOf(address) == "":
		p.warn(position{file: at.file}, "A repository is not used, because it has no https:// URL. Its packages are "+
			"searched in the other repositories.")
		return ""
	}
	return p.addRepository(at, environment.Repository{Ecosystem: environment.R, Name: name, URL: address})
}

func (p *planner) readRenvLock(file string) bool {
	var content struct {
		R struct {
			Version      string
			Repositories []struct{ Name, URL string }
		}
		Bioconductor struct{ Version string }
		Packages     map[string]options
	}
	if !p.decodeJSON(file, &content) || content.R.Version == "" && len(content.Packages) == 0 {
		return false
	}
	at := position{file: file}
	p.use(file)
	if content.R.Version != "" {
		p.pin(at, environment.R, content.R.Version)
	}
	if content.Bioconductor.Version != "" {
		if versions := p.setBioconductor(at, content.Bioconductor.Version); content.R.Version == "" {
			p.limit(at, environment.R, versions)
		}
	}
	repositories := map[string]string{}
	for _, r := range content.R.Repositories {
		repositories[r.Name] = p.addRRepository(at, r.Name, r.URL)
	}
	for _, name := range slices.Sorted(maps.Keys(content.Packages)) {
		record := content.Packages[name]
		repository, known := repositories[record.text("Repository")]
		if !known {
			repository = p.repositoryOfRecord(at, record.text("Repository"))
		}
		p.addRecord(at, name, record, repository)
	}
	p.locked[environment.R] = len(content.Packages) > 0
	return len(content.Packages) > 0
}

func (p *planner) repositoryOfRecord(at position, nameOrURL string) string {
	if strings.Contains(nameOrURL, "://") {
		return p.addRRepository(at, "", nameOrURL)
	}
	return p.addRRepository(at, nameOrURL, "")
}

// addRecord adds a package as renv.lock describes it. The record can be the package's whole DESCRIPTION.
func (p *planner) addRecord(at position, name string, record options, repository string) {
	r := environment.Requirement{Ecosystem: environment.R, Name: name, Version: record.text("Version")}
	if baseRPackages[name] || p.own[key(r.Ecosystem, name)] || !p.check(at, &r) {
		return
	}
	source, remote := strings.ToLower(record.text("Source")), strings.ToLower(record.text("RemoteType"))
	switch {
	case source == "bioconductor":
		r.Repository = bioconductor
	case source == "cran":
		r.Repository = cran
	case source == "repository":
		r.Repository = repository
	case source == "local" || source == "cellar" || remote == "local":
		if r.URL = p.findRArchive(&r); r.URL == "" {
			p.fail(at, msg.New("%s was installed from a local file that is not in the folder. Put %s in renv/cellar, "+
				"or install the package from a repository.", name, name+"_"+r.Version+".tar.gz"))
			return
		}
		p.archive(at, r.URL)
	case remoteTypes[remote] != "" || remoteTypes[source] != "":
		fields := map[string]string{"RemoteType": cmp.Or(remoteTypes[remote], remoteTypes[source])}
		for _, field := range []string{"Host", "Username", "Repo", "Ref", "Sha", "Subdir", "Url"} {
			fields["Remote"+field] = cmp.Or(record.text("Remote"+field), record.text("Github"+field))
		}
		fields["RemoteSha"] = cmp.Or(fields["RemoteSha"], record.text("GithubSHA1"))
		p.setRemote(at, &r, fields)
	default:
		r.Repository = repository
	}
	p.add(at, r)
}

func (p *planner) findRArchive(r *environment.Requirement) string {
	for _, file := range p.named[strings.ToLower(r.Name+"_"+r.Version+".tar.gz")] {
		if p.exists(file) {
			return file
		}
	}
	return ""
}

// manifest is the manifest.json of Posit Connect.
type manifest struct {
	Platform string
	Packages map[string]struct {
		Source, Repository string
		Description        options
	}
	Python struct {
		Version        string
		PackageManager struct {
			File string `json:"package_file"`
		} `json:"package_manager"`
	}
	Environment struct{ Python struct{ Requires string } }
	Decides     bool `json:"kiosc_published"`
}

// ManifestDecides is the field that marks the manifest of a publishing client's upload. Such a manifest describes the
// author's environment as it is now, so it takes precedence over all other files.
const ManifestDecides = "kiosc_published"

// readDecidingManifest reports whether the folder has such a manifest, with packages of the plan's language.
func (p *planner) readDecidingManifest() bool {
	const file = "manifest.json"
	raw, _ := p.content(file, maxLock, &p.codeRead)
	if text, _ := textfile.Decode(raw); !strings.Contains(string(text), ManifestDecides) {
		return false
	}
	m, _ := p.parseManifest(file)
	switch language := p.plan.Language; {
	case !m.Decides:
		return false
	case language == environment.R:
		if p.findOwnRPackage(); !p.readRManifest(file) {
			return false
		}
		p.declared[language] = file
		p.settled["renv.lock"] = true // the client has built the manifest from it
	case !p.readManifestRequirements(file):
		return false
	default:
		p.readManifestPython(file)
		p.settled[".python-version"] = m.Environment.Python.Requires != "" // the client has copied it there
	}
	return true
}

// parseManifest is false for another kind of manifest.json, such as that of a web app.
func (p *planner) parseManifest(file string) (m manifest, ok bool) {
	ok = p.mayDeclare(file) && p.decodeJSON(file, &m)
	return m, ok
}

// oldestManifestR does not apply to lock files: a manifest is a by-product of publishing, and often stays behind.
const oldestManifestR = "3.6"

func (p *planner) readRManifest(file string) bool {
	m, ok := p.parseManifest(file)
	if !ok || len(m.Packages) == 0 && m.Python.Version != "" {
		return false
	}
	at := position{file: file}
	if interpreterVersion.MatchString(m.Platform) && series(m.Platform).meets("<"+oldestManifestR) {
		p.settled[file] = true
		p.warn(at, msg.New("Not used, because it is for R %s, whose packages can rarely be built today. The app gets "+
			"newer versions of R and its packages. To keep the old ones, deploy your own image.", m.Platform))
		return false
	}
	p.use(file)
	if m.Platform != "" {
		p.pin(at, environment.R, m.Platform)
	}
	for _, name := range slices.Sorted(maps.Keys(m.Packages)) {
		entry, record := m.Packages[name], options{}
		maps.Copy(record, entry.Description)
		record["Source"] = entry.Source
		var repository string
		if source := strings.ToLower(entry.Source); remoteTypes[source] == "" && source != "local" {
			// Here the source of a package from a repository is that repository's name.
			record["Source"], repository = "Repository", p.addRRepository(at, entry.Source, entry.Repository)
		}
		if match := bioconductorURL.FindStringSubmatch(entry.Repository); match != nil && repository == bioconductor {
			p.plan.Bioconductor = max(p.plan.Bioconductor, match[1])
		}
		p.addRecord(at, name, record, repository)
	}
	p.locked[environment.R] = len(m.Packages) > 0
	return len(m.Packages) > 0
}

var bioconductorURL = regexp.MustCompile(`/packages/(3\.\d{1,2})/`)

// readManifestRequirements follows a manifest to its requirements file, which can have any name.
func (p *planner) readManifestRequirements(file string) bool {
	m, _ := p.parseManifest(file)
	target := relative(path.Dir(file), m.Python.PackageManager.File)
	if extension(strings.TrimSuffix(target, ".lock")) != ".txt" || !p.exists(target) || !p.readRequirements(target) {
		return false
	}
	p.declared[environment.Python] = target
	return true
}

// readManifestPython takes the version on the author's machine only if no other file names one.
func (p *planner) readManifestPython(file string) {
	m, ok := p.parseManifest(file)
	if !ok || m.Python.Version == "" || len(p.interpreter.pins) > 0 {
		return
	}
	p.use(file)
	if requires := m.Environment.Python.Requires; requires != "" {
		p.limit(position{file: file}, environment.Python, requires)
	}
	if len(p.interpreter.pins) == 0 && !slices.ContainsFunc(p.interpreter.limits, func(c claim) bool {
		return !series(m.Python.Version).meets(c.value)
	}) {
		p.pin(position{file: file}, environment.Python, m.Python.Version)
	}
}
