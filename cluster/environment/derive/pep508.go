package derive

import (
	"cmp"
	"net/url"
	"path"
	"regexp"
	"strings"

	"kiosc/cluster/environment"
)

const (
	markerOperand = `\s*("[\w .*+#:/,-]*"|'[\w .*+#:/,-]*'|python_(full_)?version|os[_.]name|sys[_.]platform|extra|` +
		`platform[_.](release|system|version|machine|python_implementation)|implementation_(name|version))\s*`
	markerComparison = `[\s(]*` + markerOperand + `(===?|[<>]=?|[!~]=|in|not\s+in)` + markerOperand + `[\s)]*`
	pythonClause     = `(===?|[<>]=?|[!~]=)[0-9][\w.!+*-]*`
)

var (
	markerSyntax     = regexp.MustCompile(`^` + markerComparison + `((and|or)` + markerComparison + `)*$`)
	pythonRange      = regexp.MustCompile(`^` + pythonClause + `(,` + pythonClause + `)*$`)
	namedRequirement = regexp.MustCompile(`^([A-Za-z0-9][\w.-]*)\s*(?:\[([^\]]*)\])?\s*(@.*|[(<>=!~].*)?$`)
	locationExtras   = regexp.MustCompile(`^(.*)\[([^\]]*)\](&.*)?$`)
	archiveName      = regexp.MustCompile(`(?i)\.(whl|tar\.gz|tgz|tar\.bz2|zip)$`)
	versionInName    = regexp.MustCompile(`-v?\d.*`)
	versionPrefix    = regexp.MustCompile(`([<>=])v(\d)`)
	splitNumber      = regexp.MustCompile(`[\w.]\s+[\w.]`)
)

func validMarker(marker string) bool {
	return len(marker) <= 4*maxValue && !strings.ContainsAny(marker, "\n\r\f") && markerSyntax.MatchString(marker) &&
		strings.Count(marker, "(") == strings.Count(marker, ")")
}

func bothMarkers(a, b string) string {
	if a == "" || b == "" || a == b {
		return cmp.Or(a, b)
	}
	return "(" + a + ") and (" + b + ")"
}

// parseRequirement reads a requirement as in PEP 508, or a URL or path as pip does. The location is in URL.
func parseRequirement(text string) (r environment.Requirement, ok bool) {
	text, marker, _ := strings.Cut(text, ";")
	text = strings.TrimSpace(text)
	r = environment.Requirement{Ecosystem: environment.Python, Marker: strings.Join(strings.Fields(marker), " ")}
	match := namedRequirement.FindStringSubmatch(text)
	if match == nil || match[3] == "" && archiveName.MatchString(match[1]) {
		if extras := locationExtras.FindStringSubmatch(text); extras != nil {
			text, r.Extras = extras[1]+extras[3], splitExtras(extras[2])
		}
		r.URL = text
		r.Name, r.Unnamed = nameInLocation(text)
		return r, strings.ContainsAny(text, `/\`) || strings.HasPrefix(text, ".") || archiveName.MatchString(text)
	}
	r.Name, r.Extras = match[1], splitExtras(match[2])
	if location, found := strings.CutPrefix(match[3], "@"); found {
		r.URL = strings.TrimSpace(location)
		return r, r.URL != ""
	}
	return r, !splitNumber.MatchString(match[3]) && setVersions(&r, strings.Trim(match[3], "()"))
}

// setVersions reads version specifiers as in PEP 440.
func setVersions(r *environment.Requirement, versions string) bool {
	versions = versionPrefix.ReplaceAllString(strings.Trim(strings.Join(strings.Fields(versions), ""), ","), "$1$2")
	operator, version := cutOperator(versions)
	if (operator == "==" || operator == "===") && !strings.ContainsAny(version, ",*") {
		r.Version = version
	} else {
		r.Range = versions
	}
	return versions == "" || pythonRange.MatchString(versions)
}

func splitExtras(extras string) []string {
	return strings.Fields(strings.ReplaceAll(strings.ToLower(extras), ",", " "))
}

// nameInLocation returns the package's name that a URL or path states, or else a label.
func nameInLocation(location string) (name string, unnamed bool) {
	parsed, err := url.Parse(strings.ReplaceAll(location, `\`, "/"))
	if err != nil {
		return "package", true
	}
	if options, _ := url.ParseQuery(parsed.Fragment); options.Has("egg") {
		name, _, _ = strings.Cut(options.Get("egg"), "=")
		return versionInName.ReplaceAllString(name, ""), false
	}
	repository, _, _ := strings.Cut(parsed.Path, "@")
	repository, _, _ = strings.Cut(repository, "/archive/")
	name = strings.TrimSuffix(path.Base(repository), ".git")
	if extension(name) == ".whl" {
		name, _, _ = strings.Cut(name, "-")
		return name, false
	}
	if archiveName.MatchString(name) {
		name = versionInName.ReplaceAllString(archiveName.ReplaceAllString(name, ""), "")
	}
	if !plainName.MatchString(name) {
		name = "package"
	}
	return name, true
}

// parse is parseRequirement with an error.
func (p *planner) parse(at position, text string) (r environment.Requirement, ok bool) {
	if r, ok = parseRequirement(text); !ok {
		p.fail(at, "A requirement is invalid. Write one package per entry, such as pandas, pandas==2.2.3 or pandas>=2.")
	}
	return r, ok
}

// addPython adds a declared requirement, whose URL can still be a path.
func (p *planner) addPython(at position, r environment.Requirement) {
	if r.URL != "" && (!strings.Contains(r.URL, "://") || strings.HasPrefix(r.URL, "file:")) {
		p.addLocal(at, r)
		return
	}
	name := normalize(r.Name)
	switch {
	case r.URL != "" || r.Repository != "" || !validName(r.Ecosystem, name):
	case p.own[key(r.Ecosystem, name)]:
		return
	case standardModules[strings.ReplaceAll(name, "-", "_")] && !backports[name] && r.Marker == "":
		p.warnAbout(at.file, name, "Skipped, because these modules are part of Python. Remove them from the file.")
		return
	case notInstallable.MatchString(name) && r.Marker == "":
		p.warnAbout(at.file, name, "Skipped, because these packages belong to another operating system or to Conda "+
			"itself. Remove them from the file.")
		return
	case aliases[name] != nil:
		p.warnAbout(at.file, name+" → "+aliases[name][0], "Replaced, because PyPI has these packages under another "+
			"name. Correct the file.")
		r.Name, r.Version, r.Range, r.Hashes = aliases[name][0], "", "", nil
	}
	p.add(at, r)
}

// addLocal adds a requirement with a path: an archive, a project in the folder, or a place on the author's machine.
func (p *planner) addLocal(at position, r environment.Requirement) {
	location, _, _ := strings.Cut(r.URL, "#")
	location = strings.TrimPrefix(strings.TrimPrefix(location, "file:"), "//")
	location = strings.TrimPrefix(strings.TrimPrefix(location, "/${PROJECT_ROOT}/"), "${PROJECT_ROOT}/")
	// pip resolves paths from the working directory, which is usually that of the file, or the top.
	for _, dir := range []string{path.Dir(at.file), "."} {
		switch target := relative(dir, location); {
		case archiveName.MatchString(target) && p.exists(target):
			p.archive(at, target)
			r.URL = target
			p.add(at, r)
			return
		case p.isDir(target):
			p.addProject(target, r.Extras)
			return
		}
	}
	if r.Unnamed || !validName(r.Ecosystem, r.Name) || !strings.HasPrefix(r.URL, "file:/") {
		p.fail(at, "The path of a package is not in the folder. Add the package to the folder, or name it by its URL.")
		return
	}
	p.warnAbout(at.file, r.Name, "These packages have paths on another machine, so their versions are unknown. "+
		"To keep the versions, create the file with: pip list --format=freeze")
	r.URL, r.Hashes = "", nil
	p.addPython(at, r)
}

// addIndex returns the name of a Python index, or "" for PyPI, which a site's mirror replaces.
func (p *planner) addIndex(at position, name, address string, role environment.Role) string {
	if isPyPI(address) {
		return ""
	}
	return p.addRepository(at, environment.Repository{Ecosystem: environment.Python, Name: name, URL: address,
		Role: role})
}

// pyPIHosts are PyPI and its best-known public mirrors.
var pyPIHosts = set("pypi.org pypi.python.org pypi.tuna.tsinghua.edu.cn mirrors.aliyun.com")

func isPyPI(address string) bool { return pyPIHosts[hostOf(address)] }
