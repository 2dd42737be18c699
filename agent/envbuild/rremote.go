package envbuild

import (
	"bytes"
	"cmp"
	"context"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// rRemote is a package outside the repositories: an archive at a URL or in the folder, or a revision in Git.
type rRemote struct {
	// kind is github, gitlab, bitbucket, git or url.
	kind string
	// address is the URL of the Git repository or the archive, or a key of Plan.Files. For a kind with an API, it is the
	// host's, and project is as in "rstudio/shiny".
	address, project string
	revision, subdir string
}

var (
	rForgeKinds = map[string]string{"github": "api.github.com", "gitlab": "gitlab.com", "bitbucket": "bitbucket.org"}
	rForgeURL   = regexp.MustCompile(`^https://(?:www\.)?(github|gitlab|bitbucket)\.(?:com|org)/(.+?)(?:\.git)?/?$`)
	rWebURL     = regexp.MustCompile(`^https?://`)
	rArchiveURL = regexp.MustCompile(`\.(tar\.gz|tgz)(\?.*)?$|/tarball/`)
	// rRemotesEntry is the usual form in the field Remotes: user/repository/subdir@revision on GitHub.
	rRemotesEntry = regexp.MustCompile(`^(?:([\w.]+)=)?(?:github::)?([\w-]+)/([\w.-]+)(?:/([\w./-]+))?(?:@([\w./-]+))?$`)
)

// rRemoteOf returns nil for a package from a repository.
func rRemoteOf(r *environment.Requirement) *rRemote {
	fields := r.Remote
	remote := &rRemote{kind: strings.ToLower(fields["RemoteType"]), subdir: fields["RemoteSubdir"],
		revision: cmp.Or(fields["RemoteSha"], fields["RemoteRef"])}
	switch host, forge := rForgeKinds[remote.kind]; {
	case forge && fields["RemoteRepo"] != "":
		remote.address = cmp.Or(fields["RemoteHost"], host)
		remote.project = fields["RemoteUsername"] + "/" + fields["RemoteRepo"]
	case slices.Contains([]string{"git", "git2r", "xgit"}, remote.kind) && fields["RemoteUrl"] != "":
		remote.inGit(fields["RemoteUrl"])
	case r.URL != "":
		remote.parse(r.URL)
	case remote.kind == "url" && fields["RemoteUrl"] != "":
		remote.address = fields["RemoteUrl"]
	default:
		return nil
	}
	return remote
}

func (r *rRemote) parse(text string) {
	address, git := strings.CutPrefix(text, "git+")
	_, rest, absolute := strings.Cut(address, "://")
	if !git && (!absolute || r.kind == "url" || rArchiveURL.MatchString(address)) {
		r.kind, r.address, r.revision = "url", address, ""
		return
	}
	_, path, _ := strings.Cut(rest, "/") // an @ in the host belongs to a login
	if _, revision, found := strings.Cut(path, "@"); found {
		address, r.revision = strings.TrimSuffix(address, "@"+revision), revision
	}
	r.inGit(address)
}

// inGit prefers the archives of the public services, which need no Git.
func (r *rRemote) inGit(address string) {
	r.kind, r.address = "git", address
	if match := rForgeURL.FindStringSubmatch(address); match != nil {
		r.kind, r.address, r.project = match[1], rForgeKinds[match[1]], match[2]
	}
}

// archiveURL does not apply to the kind git.
func (r *rRemote) archiveURL() string {
	host, revision := strings.TrimRight(r.address, "/"), cmp.Or(r.revision, "HEAD")
	if !strings.Contains(host, "://") {
		host = "https://" + host
	}
	switch {
	case r.kind == "github" && host == "https://api.github.com": // which allows an address 60 requests per hour
		return "https://codeload.github.com/" + r.project + "/tar.gz/" + revision
	case r.kind == "github":
		return host + "/repos/" + r.project + "/tarball/" + revision
	case r.kind == "gitlab":
		return host + "/api/v4/projects/" + url.PathEscape(r.project) + "/repository/archive.tar.gz?sha=" +
			url.QueryEscape(revision)
	case r.kind == "bitbucket":
		return "https://bitbucket.org/" + r.project + "/get/" + revision + ".tar.gz"
	}
	return r.address
}

// String identifies what the folder asks for, without credentials.
func (r *rRemote) String() string {
	if r.kind == "git" {
		return withoutLogins(r.address) + "@" + cmp.Or(r.revision, "HEAD")
	}
	return withoutLogins(r.archiveURL())
}

// remotes returns the dependencies that a package takes from GitHub, by name.
func (d rDescription) remotes() map[string]map[string]string {
	found := make(map[string]map[string]string)
	for entry := range strings.SplitSeq(d["Remotes"], ",") {
		if m := rRemotesEntry.FindStringSubmatch(strings.TrimSpace(entry)); m != nil {
			found[cmp.Or(m[1], m[4][strings.LastIndexByte(m[4], '/')+1:], m[3])] = map[string]string{
				"RemoteType": "github", "RemoteUsername": m[2], "RemoteRepo": m[3], "RemoteSubdir": m[4], "RemoteRef": m[5]}
		}
	}
	return found
}

// fetchRemote keeps the commit of the former environment, if the folder asks for the same branch or tag as before.
func (f *rFetcher) fetchRemote(ctx context.Context, name string, remote rRemote) (source *rSource, err error) {
	origin := remote.String()
	if content, ok := f.Plan.Files[remote.address]; ok {
		return f.store(bytes.NewReader(content), origin, remote.subdir)
	}
	former, kept := f.formerFrom(name, origin)
	if source := f.cached(former, remote.subdir); source != nil {
		return source, nil
	}
	remote.revision = cmp.Or(former.Build, remote.revision)
	switch {
	case !rWebURL.MatchString(remote.address) && remote.project == "":
		return nil, fail(environment.MissingPackage, origin+" is neither an archive in the folder nor an HTTP URL", name)
	case remote.kind == "git":
		source, err = f.clone(ctx, remote, origin)
	default:
		source, err = f.download(ctx, repository{url: remote.archiveURL()}, "", origin, remote.subdir)
	}
	switch {
	case source == nil && err == nil:
		return nil, fail(environment.MissingPackage, origin+" was not found, or is private", name)
	case err == nil && kept && f.KeepAll && source.commit == "" && source.sha256 != former.SHA256:
		return nil, fail(environment.CannotKeep, origin+" has changed", name+" "+former.Version)
	}
	return source, err
}

// formerFrom searches by origin too, because a Git repository need not have the name of its package.
func (f *rFetcher) formerFrom(name, origin string) (former environment.Package, ok bool) {
	for _, p := range f.previous(environment.R) {
		if p.Source == origin && (!ok || p.Name == name) {
			former, ok = p, true
		}
	}
	return former, ok
}

// clone returns nil if the repository lacks the revision.
func (f *rFetcher) clone(ctx context.Context, remote rRemote, origin string) (*rSource, error) {
	if f.git == "" {
		tools, err := f.installTools(ctx, "git")
		if err != nil {
			return nil, err
		}
		f.git = filepath.Join(tools, "bin", "git")
	}
	dir, err := os.MkdirTemp(workDir, "git")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	logf("Cloning %s", origin)
	if output, err := quietly(f.command(ctx, nil, f.git, "clone", "--bare", "--", remote.address, dir)); err != nil {
		return nil, repository{url: remote.address}.fail(environment.Unreachable, output)
	}
	file := filepath.Join(dir, "package.tar")
	if output, err := quietly(f.command(ctx, nil, f.git, "-C", dir, "archive", "--prefix=package/", "--output", file,
		"--end-of-options", cmp.Or(remote.revision, "HEAD"))); err != nil {
		logf("%s", excerpt(output))
		return nil, nil
	}
	archive, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	return f.store(archive, origin, remote.subdir)
}
