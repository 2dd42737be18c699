package derive

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

var (
	remoteTypes = map[string]string{"github": "github", "gitlab": "gitlab", "bitbucket": "bitbucket", "git": "git",
		"git2r": "git", "xgit": "git", "url": "url"}
	remoteHosts = map[string]string{"github": "api.github.com", "gitlab": "gitlab.com",
		"bitbucket": "api.bitbucket.org/2.0"}
	remoteValue = regexp.MustCompile(`^[\w.][\w./:+@-]{0,199}$`)
	// rReference is a package as remotes, pak and renv write it: [name=][type[@host]::]location
	rReference  = regexp.MustCompile(`^(?:([A-Za-z][\w.]*)=)?(?:([a-z]+)(?:@([\w.-]+))?::)?(\S+)$`)
	hostedRepo  = regexp.MustCompile(`^([\w.-]+)/([\w.-]+)(?:[/:]([^@#]*?))?/?(?:@(.+)|#(\d+))?$`)
	gitLocation = regexp.MustCompile(`^(\w+://[^/]+/[^@]+)(?:@(.+))?$`)
)

// setRemote validates the Remote fields of a package.
func (p *planner) setRemote(at position, r *environment.Requirement, fields map[string]string) {
	kind := fields["RemoteType"]
	fields["RemoteHost"] = cmp.Or(strings.TrimPrefix(fields["RemoteHost"], "https://"), remoteHosts[kind])
	maps.DeleteFunc(fields, func(_, value string) bool { return value == "" })
	hosted := remoteHosts[kind] != ""
	if hosted {
		delete(fields, "RemoteUrl")
	} else if !p.checkURL(at, fields["RemoteUrl"]) {
		return
	}
	valid := !hosted || fields["RemoteUsername"] != "" && fields["RemoteRepo"] != ""
	for field, value := range fields {
		valid = valid && (field == "RemoteUrl" || remoteValue.MatchString(value) && !strings.Contains(value, ".."))
	}
	if !valid {
		p.fail(at, "The repository or revision of a package is invalid. Write it as in user/repository@v1.0.")
	}
	if r.Remote = fields; kind == "url" {
		r.URL = fields["RemoteUrl"]
	}
}

// addReference adds a package such as "DT", "DT@0.33", "bioc::limma" or "rstudio/DT@main". extra has Remote fields that
// are given apart from it.
func (p *planner) addReference(at position, reference string, extra map[string]string) {
	match := rReference.FindStringSubmatch(strings.TrimSpace(reference))
	if match == nil {
		p.fail(at, "A package name is invalid. Correct it.")
		return
	}
	r := environment.Requirement{Ecosystem: environment.R, Name: match[1]}
	kind, location := referenceKind(match[2], match[4])
	switch {
	case kind == "deps" || location == ".":
		return // the folder's own package
	case kind == "local":
		if r.URL = relative(path.Dir(at.file), location); !p.exists(r.URL) {
			p.fail(at, "The path of a package is not an archive in the folder. Add the result of R CMD build to the "+
				"folder, and name that file.")
			return
		}
		p.archive(at, r.URL)
		r.Name, _, _ = strings.Cut(cmp.Or(r.Name, path.Base(r.URL)), "_")
	case remoteTypes[kind] != "":
		fields, label := remoteFields(remoteTypes[kind], location)
		fields["RemoteHost"] = match[3]
		for field, value := range extra {
			fields[field] = cmp.Or(fields[field], value)
		}
		r.Name, r.Unnamed = cmp.Or(r.Name, label), r.Name == ""
		if fields["RemoteRef"] == "*release" {
			delete(fields, "RemoteRef")
			p.warn(at, "@*release is not supported, so the default branch is used. Name the release's tag.")
		}
		p.setRemote(at, &r, fields)
	case kind == "" || kind == "cran" || kind == "bioc" || kind == "any" || kind == "standard":
		location, _, _ = strings.Cut(location, "?")
		name, version, _ := strings.Cut(location, "@")
		r.Name = path.Base(name) // Bioconductor's can start with a release
		setRVersion(&r, version)
	default:
		p.fail(at, msg.New("Packages from %s are not supported. Use a repository, Git or the URL of an archive.",
			kind[:min(len(kind), 20)]))
	}
	p.add(at, r)
}

func referenceKind(kind, location string) (string, string) {
	if repository, ok := strings.CutPrefix(location, "https://github.com/"); ok && !archiveName.MatchString(location) &&
		(kind == "" || kind == "github") {
		return "github", strings.Replace(strings.TrimSuffix(repository, ".git"), "/tree/", "@", 1)
	}
	isURL, isArchive := strings.Contains(location, "://"), archiveName.MatchString(location)
	switch {
	case kind != "":
	case isURL && isArchive:
		kind = "url"
	case isURL:
		kind = "git"
	case isArchive:
		kind = "local"
	case strings.Contains(location, "/"):
		kind = "github"
	}
	return kind, location
}

// remoteFields also returns the probable name of the package.
func remoteFields(kind, location string) (fields map[string]string, label string) {
	fields = map[string]string{"RemoteType": kind}
	if remoteHosts[kind] == "" {
		fields["RemoteUrl"] = location
		if match := gitLocation.FindStringSubmatch(location); match != nil && kind == "git" {
			fields["RemoteUrl"], fields["RemoteRef"] = match[1], match[2]
		}
		label, _ = nameInLocation(fields["RemoteUrl"])
		label, _, _ = strings.Cut(label, "_")
		return fields, label
	}
	match := hostedRepo.FindStringSubmatch(location)
	if match == nil {
		return fields, ""
	}
	fields["RemoteUsername"], fields["RemoteRepo"], fields["RemoteSubdir"] = match[1], match[2], match[3]
	if fields["RemoteRef"] = match[4]; match[5] != "" {
		fields["RemoteRef"] = "refs/pull/" + match[5] + "/head"
	}
	return fields, match[2]
}

// setRVersion reads "1.2-3", "== 1.2-3" or ">= 1.2".
func setRVersion(r *environment.Requirement, text string) {
	text = strings.Join(strings.Fields(text), "")
	switch operator, version := cutOperator(text); {
	case text == "last" || text == "current":
	case operator == "" || operator == "==":
		r.Version = version
	default:
		r.Range = text
	}
}
