package envbuild

import (
	"archive/tar"
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
)

func TestRDescriptions(t *testing.T) {
	list := parseRDescriptions("Package: A.b\r\nVersion: 1.2-3\r\nDepends: R (>= 4.1), methods\r\nImports: Rcpp (>=\r\n" +
		"    1.0), cli,\r\nLinkingTo: Rcpp (< 2)\r\nSuggests: testthat\r\nRemotes: lab/cli@v2, x=lab/y, bioc::z\r\n\r\n" +
		"Package: ../evil\nVersion: 1\n\nPackage: last\nVersion: 2.0")
	require.Len(t, list, 2)
	assert.Equal(t, map[string]string{"R": ">=4.1", "Rcpp": ">=1.0,<2", "cli": ""}, list[0].needs())
	remotes := list[0].remotes()
	assert.Len(t, remotes, 2)
	assert.Equal(t, "v2", remotes["cli"]["RemoteRef"])
	assert.Equal(t, "y", remotes["x"]["RemoteRepo"])
	assert.Equal(t, "2.0", list[1].version())
}

func TestRVersions(t *testing.T) {
	assert.Zero(t, compareRVersions("1.2-3", "1.2_3"))
	assert.Positive(t, compareRVersions("1.10", "1.9.9"))
	for limits, want := range map[string]bool{"": true, ">=1.2-3": true, ">1.2.3": false, ">= 1, <2": true,
		"==1.2.3": true, "!=1.2.3": false, "<=1.2": false, ">=r56550": true} {
		assert.Equal(t, want, inRRange("1.2-3", limits), limits)
	}
	assert.Equal(t, ">=1.2_3,<2", rCondaRange(">= 1.2-3, <2"))
	assert.Equal(t, []release{{"1", "r35h1_0"}, {"2", "r351_0"}, {"3", "0"}},
		forRSeries([]release{{"1", "r35h1_0"}, {"2", "r351_0"}, {"3", "0"}, {"4", "r3.4.1_0"}, {"5", "r45_0"}}, "3.5"))
}

func TestBioconductorReleases(t *testing.T) {
	assert.Equal(t, []string{"3.20", "3.19"}, bioconductorReleases("4.4", nil))
	assert.Equal(t, []string{"3.10", "3.9"}, bioconductorReleases("3.6", nil))
	config := []byte("devel_version: \"3.24\"\nr_ver_for_bioc_ver:\n  \"3.22\": \"4.5\"\n  \"3.23\": \"4.6\"\n" +
		"  \"3.24\": \"4.6\"\n")
	assert.Equal(t, []string{"3.23"}, bioconductorReleases("4.6", config))
}

func TestRMirrorsReplaceOnlyTheirOwnRepository(t *testing.T) {
	plan := &environment.Plan{Repositories: []environment.Repository{
		{Ecosystem: environment.R, Name: "lab", URL: "https://lab.test/"}}}
	search := func(repository string) (urls []string) {
		sites := newRSites(plan)
		sites.releases = func() []string { return []string{"3.20"} }
		for r := range sites.each(&environment.Requirement{Repository: repository}) {
			urls = append(urls, r.url+r.path)
		}
		return urls
	}
	t.Setenv(environment.CRANVariable, "")
	t.Setenv(environment.BioconductorVariable, "")
	assert.Equal(t, []string{"https://lab.test"}, search("lab"))
	t.Setenv(environment.CRANVariable, "https://cran.test")
	assert.Equal(t, []string{"https://lab.test", "https://cran.test"}, search("lab"))
	assert.Equal(t, publicBioconductor+"/packages/3.20/bioc", search("Bioconductor")[0])
	t.Setenv(environment.BioconductorVariable, "https://bioc.test")
	assert.Equal(t, []string{"https://cran.test", "https://lab.test", "https://bioc.test/packages/3.20/bioc",
		"https://bioc.test/packages/3.20/data/annotation"}, search("CRAN")[:4])
}

func TestRRemotes(t *testing.T) {
	record := func(fields ...string) (r environment.Requirement) {
		r.Remote = make(map[string]string)
		for _, field := range fields {
			name, value, _ := strings.Cut(field, "=")
			r.Remote["Remote"+name] = value
		}
		return r
	}
	for want, r := range map[string]environment.Requirement{
		"https://codeload.github.com/a/b/tar.gz/c0ffee": record("Type=github", "Username=a", "Repo=b", "Ref=main",
			"Sha=c0ffee"),
		"https://git.test/api/v3/repos/a/b/tarball/HEAD": record("Type=github", "Host=git.test/api/v3", "Username=a",
			"Repo=b"),
		"https://gitlab.com/api/v4/projects/a%2Fb/repository/archive.tar.gz?sha=v1": {
			URL: "git+https://gitlab.com/a/b.git@v1"},
		"https://bitbucket.org/a/b/get/HEAD.tar.gz": record("Type=bitbucket", "Username=a", "Repo=b"),
		"https://git.test/b.git@v1":                 record("Type=git", "Url=https://me:secret@git.test/b.git", "Ref=v1"),
		"https://lab.test/b_1.0.tar.gz":             {URL: "https://me:secret@lab.test/b_1.0.tar.gz"},
		"vendor/b_1.0.tar.gz":                       {URL: "vendor/b_1.0.tar.gz"},
	} {
		assert.Equal(t, want, rRemoteOf(&r).String())
	}
	standard := record("Type=standard", "Sha=1.0")
	assert.Nil(t, rRemoteOf(&standard))
}

func TestRArchiveInSubdirectory(t *testing.T) {
	var archive bytes.Buffer
	files := tar.NewWriter(&archive)
	require.NoError(t, files.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader,
		PAXRecords: map[string]string{"comment": "c0ffee"}}))
	const text = "Package: inner\nVersion: 1.0\n"
	require.NoError(t, files.WriteHeader(&tar.Header{Name: "top/pkg/DESCRIPTION", Size: int64(len(text))}))
	_, err := files.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, files.Close())

	source := rSource{subdir: "pkg"}
	require.NoError(t, source.describe(bytes.NewReader(archive.Bytes())))
	assert.Equal(t, "inner 1.0 c0ffee", source.String()+" "+source.commit)
	assert.Error(t, new(rSource).describe(bytes.NewReader(archive.Bytes())))
	assert.Error(t, new(rSource).describe(strings.NewReader("<html>Log in</html>")))
}

func TestRLibraries(t *testing.T) {
	assert.Equal(t, []string{"libpng", "libxml2", "libxml2-devel", "pkg-config", "xz", "zlib"},
		rLibraries(rDescription{"SystemRequirements": "libxml2: libxml2-dev (deb), a project"},
			[]string{"__glibc >=2.17", "libgcc >=14", "libpng >=1.6", "r-base >=4.5", "r-cli"}))
	assert.Empty(t, rLibraries(rDescription{"NeedsCompilation": "no"}, nil))
}

func TestRDataStubs(t *testing.T) {
	assert.True(t, isDataStub(record{Name: "bioconductor-go.db", Depends: []string{"bioconductor-data-packages >=2"}}))
	assert.True(t, isDataStub(record{Name: "bioconductor-go.db", Depends: []string{"curl", "r-base"}}))
	assert.False(t, isDataStub(record{Name: "bioconductor-rhtslib", Depends: []string{"curl", "libgcc-ng >=7"}}))
	assert.False(t, isDataStub(record{Name: "bioconductor-data-packages", Depends: []string{"curl"}}))
}

func TestRCulprits(t *testing.T) {
	binaries := []string{"r-cli ==3.6.3", "r-golem ==0.4.1", "r-nope", "r-xml2 ==1.5.1"}
	u := newUnsolvable(`The following packages are incompatible
    ├─ r-cli ==3.6.3 * is requested and can be installed;
    ├─ r-golem ==0.4.1 * is not installable because it requires
    │  └─ r-base >=4.2,<4.3.0a0 *, which conflicts with any installable versions previously reported;
    └─ r-nope =* * does not exist (perhaps a typo or a missing channel).`, binaries, nil)
	assert.Equal(t, binaries[1:3], culprits(u, nil, binaries, nil))
	assert.Equal(t, binaries[:1], culprits(u, binaries[1:], binaries, nil))
	assert.Equal(t, binaries[:1], culprits(u, nil, binaries[1:], binaries[:1]))
}

func TestRDecisiveLines(t *testing.T) {
	assert.Equal(t, "a.c:1:10: fatal error: b.h: No such file or directory\nERROR: compilation failed\n",
		decisiveLines("checking for x... not found\ncc -Wno-error=format -c a.c\n"+
			"a.c:1:10: fatal error: b.h: No such file or directory\nERROR: compilation failed\n* removing\n"))
}
