package envbuild

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"kiosc/cluster/environment"
)

const (
	rContrib     = "/src/contrib/"
	maxRListing  = 64 << 20
	maxRArchived = 8 // the former versions of a package to try, if the current one does not fit
)

// rFetcher finds and downloads source packages. It contacts a server only when it must, and a failing one only once.
type rFetcher struct {
	*builder
	sites *rSites
	// interpreter is the version of R, or the newest of its series if the solver has not run yet.
	interpreter string

	// indexes have the entries by lowercase name, because Conda's names lack the case of R's.
	indexes map[rRepository]map[string][]rDescription
	down    map[repository]error
	git     string
}

func (b *builder) newRFetcher(ctx context.Context, interpreter string) *rFetcher {
	f := &rFetcher{builder: b, sites: newRSites(&b.Plan), interpreter: interpreter,
		indexes: make(map[rRepository]map[string][]rDescription), down: make(map[repository]error)}
	f.sites.releases = sync.OnceValue(func() []string {
		if rVersionPattern.MatchString(b.Plan.Bioconductor) {
			return []string{b.Plan.Bioconductor}
		}
		config, _ := f.read(ctx, f.sites.bioconductor, "/config.yaml") // optional
		return bioconductorReleases(rSeries(interpreter), config)
	})
	return f
}

// read returns nil if the server does not have the file.
func (f *rFetcher) read(ctx context.Context, r repository, path string) ([]byte, error) {
	if err := f.down[r]; err != nil {
		return nil, err
	}
	response, err := f.get(ctx, r, path, nil)
	if err != nil {
		if failed, ok := errors.AsType[*failure](err); ok && failed.Kind != environment.LoginRefused {
			f.down[r] = err
		}
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return nil, nil
	}
	var content []byte
	plain, err := gunzipped(response.Body)
	if err == nil {
		content, err = io.ReadAll(io.LimitReader(plain, maxRListing))
	}
	if err != nil {
		return nil, r.failure(err)
	}
	return content, nil
}

// listed returns a package's entries in a repository's index, newest first.
func (f *rFetcher) listed(ctx context.Context, r rRepository, name string) ([]rDescription, error) {
	if f.indexes[r] == nil {
		text, err := f.read(ctx, r.repository, r.path+rContrib+"PACKAGES.gz")
		if text == nil {
			text, err = f.read(ctx, r.repository, r.path+rContrib+"PACKAGES")
		}
		if err != nil {
			return nil, err
		}
		f.indexes[r] = make(map[string][]rDescription)
		for _, d := range parseRDescriptions(string(text)) {
			key := strings.ToLower(d.name())
			f.indexes[r][key] = append(f.indexes[r][key],
				rDescription{"Package": d.name(), "Version": d.version(), "Depends": d["Depends"], "Path": d["Path"]})
		}
	}
	return slices.SortedStableFunc(slices.Values(f.indexes[r][strings.ToLower(name)]), func(a, b rDescription) int {
		return compareRVersions(b.version(), a.version())
	}), nil
}

// fetch returns the source of a requirement. Its name can differ in case.
func (f *rFetcher) fetch(ctx context.Context, want *environment.Requirement) (*rSource, error) {
	if remote := rRemoteOf(want); remote != nil {
		return f.fetchRemote(ctx, want.Name, *remote)
	}
	var cause error
	for r := range f.sites.each(want) {
		source, err := f.fetchFrom(ctx, r, want)
		if source != nil {
			return source, nil
		}
		cause = cmp.Or(cause, err)
	}
	// R-universe has only current versions, and records the commit instead.
	if url, commit := want.Remote["RemoteUrl"], want.Remote["RemoteSha"]; url != "" && commit != "" {
		remote := rRemote{revision: commit, subdir: want.Remote["RemoteSubdir"]}
		remote.inGit(url)
		return f.fetchRemote(ctx, want.Name, remote)
	}
	if failed, ok := errors.AsType[*failure](cause); ok && failed.Kind != environment.NeedsOtherR {
		named := *failed // the original stands for the server
		named.Detail = "Looking for " + rSubject(want) + ": " + failed.Detail
		return nil, &named
	}
	return nil, cmp.Or(cause, error(fail(environment.MissingPackage, "", rSubject(want))))
}

func rSubject(r *environment.Requirement) string {
	return strings.TrimSpace(r.Name + " " + cmp.Or(r.Version, r.Range))
}

// fetchFrom returns nil if the repository does not have a fitting version.
func (f *rFetcher) fetchFrom(ctx context.Context, r rRepository, want *environment.Requirement) (*rSource, error) {
	for _, p := range f.previous(environment.R) {
		if strings.EqualFold(p.Name, want.Name) && p.Version == want.Version && p.Source == r.name {
			if source := f.cached(p, ""); source != nil {
				return source, nil
			}
		}
	}
	entries, err := f.listed(ctx, r, want.Name)
	if err != nil {
		return nil, err
	}
	var cause error
	for _, d := range entries {
		if rAccepts(want, d.version()) {
			if cause = f.checkInterpreter(d); cause == nil {
				return f.fetchVersion(ctx, r, d)
			}
		}
	}
	if want.Version != "" && cause != nil {
		return nil, cause
	}
	for _, version := range f.archived(ctx, r, want) {
		source, err := f.fetchVersion(ctx, r, rDescription{"Package": want.Name, "Version": version})
		if source != nil {
			if err = f.checkInterpreter(source.rDescription); err == nil {
				return source, nil
			}
		}
		cause = cmp.Or(cause, err)
	}
	return nil, cause
}

func rAccepts(want *environment.Requirement, version string) bool {
	if want.Version != "" {
		return compareRVersions(version, want.Version) == 0
	}
	return inRRange(version, want.Range)
}

func (f *rFetcher) checkInterpreter(d rDescription) error {
	if limits := d.needs()["R"]; !inRRange(f.interpreter, limits) {
		return fail(environment.NeedsOtherR, "", d.name()+" "+d.version(), limits, f.interpreter)
	}
	return nil
}

// archived returns the versions that may be in a repository's archive, newest first. Many mirrors have no listing.
func (f *rFetcher) archived(ctx context.Context, r rRepository, want *environment.Requirement) (versions []string) {
	if want.Version != "" {
		return []string{want.Version}
	}
	if r.name == bioconductorName { // a release has one version that works
		return nil
	}
	listing, _ := f.read(ctx, r.repository, r.path+rContrib+"Archive/"+want.Name+"/")
	for _, m := range regexp.MustCompile(regexp.QuoteMeta(want.Name)+`_([\d.-]+)\.tar\.gz`).FindAllSubmatch(listing, -1) {
		if version := string(m[1]); rAccepts(want, version) && !slices.Contains(versions, version) {
			versions = append(versions, version)
		}
	}
	slices.SortFunc(versions, func(a, b string) int { return compareRVersions(b, a) })
	return versions[:min(len(versions), maxRArchived)]
}

// fetchVersion tries the places of current versions, and of former ones on CRAN and in Artifactory.
func (f *rFetcher) fetchVersion(ctx context.Context, r rRepository, d rDescription) (*rSource, error) {
	var cause error
	archive := "Archive/" + d.name()
	for _, dir := range []string{d["Path"], archive, archive + "/" + d.version()} {
		file := path.Join(r.path, rContrib, dir, d.name()+"_"+d.version()+".tar.gz")
		source, err := f.download(ctx, r.repository, file, r.name, "")
		if source != nil && source.name() == d.name() && compareRVersions(source.version(), d.version()) == 0 {
			return source, nil
		}
		cause = cmp.Or(cause, err)
	}
	return nil, cause
}
