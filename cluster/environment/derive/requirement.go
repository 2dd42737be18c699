package derive

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

// Limits of a plan.
const (
	maxRequirements = 3000
	maxRepositories = 20
	maxHashes       = 1000 // of one requirement
	maxValue        = 1000 // bytes in a range, a marker or a URL
)

var (
	names = map[environment.Ecosystem]*regexp.Regexp{
		environment.Python: regexp.MustCompile(`^[A-Za-z0-9]([\w.-]{0,98}[A-Za-z0-9])?$`),
		environment.R:      regexp.MustCompile(`^[A-Za-z][A-Za-z0-9.]{0,98}[A-Za-z0-9]$`),
		environment.Conda:  regexp.MustCompile(`^[a-z0-9_][a-z0-9_.+-]{0,99}$`),
	}
	plainName    = regexp.MustCompile(`^\w[\w.-]{0,99}$`)
	exactVersion = regexp.MustCompile(`^[0-9][\w.!+-]{0,63}$`)
	versionRange = regexp.MustCompile(`^[<>=!~]{1,3}[0-9][\w.!+*-]*([,|][<>=!~]{0,3}[0-9][\w.!+*-]*)*$`)
	hashValue    = regexp.MustCompile(`^(md5|sha256|sha384|sha512):[0-9a-f]{32,128}$`)
	archivePath  = regexp.MustCompile(`^\w[\w./+-]*$`)
	urlText      = regexp.MustCompile(`^(git\+)?https?://[\w%][\w.~:/?#@!&+,=%-]*$`)
	optionInURL  = regexp.MustCompile(`(?i)[@=](-|%2d)|%0[0-9a-f]`)
	separators   = regexp.MustCompile(`[-_.]+`)
)

func validName(e environment.Ecosystem, name string) bool {
	return names[e] != nil && names[e].MatchString(name)
}

// normalize returns a Python name as in PEP 503.
func normalize(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "-") }

// key is equal for the spellings of a name. For R, that includes the name of the package's Git repository.
func key(e environment.Ecosystem, name string) string {
	switch e {
	case environment.Python:
		name = normalize(name)
	case environment.R:
		name = strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "-", ""), "_", "")
	}
	return string(e) + " " + name
}

// checkURL accepts only URLs that the builder can fetch without keys, and can pass on as one word.
func (p *planner) checkURL(at position, address string) bool {
	parsed, err := url.Parse(address)
	switch {
	case strings.Contains(address, "${"):
		p.fail(at, "The URL has a variable, but installations do not get the app's environment. Write the whole URL, "+
			"or put the package's archive in the folder.")
	case err != nil || len(address) > maxValue || !urlText.MatchString(address) || parsed.Hostname() == "" ||
		optionInURL.MatchString(address):
		p.fail(at, "The URL is not supported. Use an https:// or git+https:// URL, and percent-encode special "+
			"characters.")
	default:
		return true
	}
	return false
}

func (p *planner) check(at position, r *environment.Requirement) bool {
	switch p.checks++; {
	case p.err != nil:
	case !validName(r.Ecosystem, r.Name) && (!r.Unnamed || !plainName.MatchString(r.Name)):
		p.fail(at, "A package name is invalid. Correct it.")
	case r.Version != "" && !exactVersion.MatchString(r.Version),
		r.Range != "" && (len(r.Range) > maxValue || !versionRange.MatchString(r.Range)):
		p.fail(at, msg.New("The version of %s is invalid. Correct it.", r.Name))
	case r.Marker != "" && !validMarker(r.Marker):
		p.fail(at, msg.New("The environment marker of %s is invalid. Correct it.", r.Name))
	case len(r.Extras) > maxListed || !all(r.Extras, plainName):
		p.fail(at, msg.New("An extra of %s is invalid. Correct it.", r.Name))
	case len(r.Hashes) > maxHashes || !all(r.Hashes, hashValue):
		p.fail(at, msg.New("A hash of %s is invalid. Generate the file again.", r.Name))
	case len(p.requirements) >= maxRequirements || p.checks > 10*maxRequirements:
		p.failTooMany(at)
	case r.URL != "":
		if _, local := p.plan.Files[r.URL]; !local {
			p.checkURL(at, r.URL)
		}
	}
	return p.err == nil
}

func (p *planner) failTooMany(at position) {
	p.fail(at, msg.New("An environment can have up to %d packages. List only those that the app needs.",
		maxRequirements))
}

func all(values []string, pattern *regexp.Regexp) bool {
	return !slices.ContainsFunc(values, func(value string) bool { return !pattern.MatchString(value) })
}

// add is the only way into the plan for a requirement.
func (p *planner) add(at position, r environment.Requirement) {
	if r.Ecosystem == environment.R && (baseRPackages[r.Name] || p.own[key(r.Ecosystem, r.Name)]) || !p.check(at, &r) {
		return
	}
	if r.Ecosystem == environment.Python {
		r.Name = normalize(r.Name)
	}
	if r.Origin == "" {
		r.Origin = at.file
	}
	id := key(r.Ecosystem, r.Name)
	if r.Marker != "" {
		id += " " + r.Marker
	}
	if earlier := p.requirements[id]; earlier != nil && !merge(&r, earlier) {
		p.fail(at, msg.New("The version or source of %s contradicts another entry in %s. Keep one of them.",
			r.Name, earlier.Origin))
		return
	}
	if r.Version != "" {
		r.Range = ""
	}
	r.Extras, r.Hashes = sortedSet(r.Extras), sortedSet(r.Hashes)
	if p.check(at, &r) {
		p.requirements[id] = &r
	}
}

// merge adds an earlier entry for the same package to r. It reports whether both can hold.
func merge(r, earlier *environment.Requirement) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	if differ(r.URL, earlier.URL) || differ(r.Version, earlier.Version) && !sameVersion(r.Version, earlier.Version) {
		return false
	}
	if !earlier.Constraint || r.Constraint {
		r.Origin = earlier.Origin
	}
	if !earlier.Unnamed {
		r.Name = earlier.Name
	}
	for field, value := range map[*string]string{&r.Version: earlier.Version, &r.URL: earlier.URL,
		&r.Repository: earlier.Repository, &r.Build: earlier.Build} {
		if value != "" {
			*field = value
		}
	}
	if earlier.Remote != nil {
		r.Remote = earlier.Remote
	}
	r.Unnamed, r.Constraint = r.Unnamed && earlier.Unnamed, r.Constraint && earlier.Constraint
	r.Extras, r.Hashes = slices.Concat(r.Extras, earlier.Extras), slices.Concat(r.Hashes, earlier.Hashes)
	r.Range = joinRanges(earlier.Range, r.Range)
	return satisfiable(r.Version, r.Range)
}

func sortedSet(values []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(values)))
}

// installs reports whether the plan has a package unconditionally, also under its name in Conda.
func (p *planner) installs(e environment.Ecosystem, name string) bool {
	ids := []string{key(e, name)}
	for _, conda := range condaNames(e, name) {
		ids = append(ids, key(environment.Conda, conda))
	}
	return slices.ContainsFunc(ids, func(id string) bool {
		return p.requirements[id] != nil && !p.requirements[id].Constraint
	})
}

var renamedInConda = table(`torch=pytorch tables=pytables opencv-python=opencv,py-opencv msgpack=msgpack-python
	jupyterlab=jupyter ibis-framework=ibis-framework-core dask=dask-core`)

func condaNames(e environment.Ecosystem, name string) []string {
	switch e {
	case environment.R:
		return []string{"r-" + strings.ToLower(name), "bioconductor-" + strings.ToLower(name)}
	case environment.Python:
		name = normalize(name)
		return append([]string{name, strings.ReplaceAll(name, "-", "_"), name + "-base", "python-" + name},
			renamedInConda[name]...)
	}
	return nil
}

func (p *planner) sortedRequirements() (sorted []environment.Requirement) {
	for _, id := range slices.Sorted(maps.Keys(p.requirements)) {
		sorted = append(sorted, *p.requirements[id])
	}
	slices.SortStableFunc(sorted, func(a, b environment.Requirement) int {
		return strings.Compare(string(a.Ecosystem)+" "+a.Name, string(b.Ecosystem)+" "+b.Name)
	})
	return sorted
}

// addRepository returns the name by which requirements can refer to a repository.
func (p *planner) addRepository(at position, r environment.Repository) string {
	if !p.checkURL(at, r.URL) {
		return ""
	}
	if r.Role != environment.FindLinks {
		r.URL = strings.TrimRight(r.URL, "/")
	}
	for _, known := range p.plan.Repositories {
		if known.Ecosystem == r.Ecosystem && known.URL == r.URL {
			return known.Name
		}
	}
	if len(p.plan.Repositories) >= maxRepositories {
		p.fail(at, msg.New("An environment can have up to %d repositories. Remove the others.", maxRepositories))
		return ""
	}
	if !plainName.MatchString(r.Name) {
		r.Name = "repository-" + normalize(hostOf(r.URL))
	}
	for slices.ContainsFunc(p.plan.Repositories, func(known environment.Repository) bool {
		return known.Name == r.Name
	}) {
		r.Name += "-2"
	}
	p.plan.Repositories = append(p.plan.Repositories, r)
	return r.Name
}

// hostOf is empty for text that is not a URL.
func hostOf(address string) string {
	parsed, err := url.Parse(address)
	if err != nil || !plainName.MatchString(parsed.Hostname()) {
		return ""
	}
	return strings.ToLower(parsed.Hostname())
}
