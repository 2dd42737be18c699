package envbuild

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
)

func TestMarkerHolds(t *testing.T) {
	for text, want := range map[string]bool{
		``:                                true,
		`python_version < "3.9"`:          false,
		`"3.9" <= python_version`:         true,
		`python_full_version == '3.12.*'`: true,
		`python_full_version >= "3.12.5"`: false,
		`python_version ~= "3.10"`:        true,
		`python_version in "3.11 3.12"`:   true,
		`"win" not in sys_platform`:       true,
		`platform_system == "Windows"`:    false,
		`extra == "Dev_Tools"`:            true,
		`os_name == "nt" and extra == "a" or sys_platform == "linux"`:   true,
		`os_name == "nt" and (extra == "a" or sys_platform == "linux")`: false,
	} {
		require.Equal(t, want, markerHolds(text, "3.12.4", "dev-tools"), text)
	}
}

func TestScanIndex(t *testing.T) {
	x, err := scanIndex(strings.NewReader(`{"packages": {"r-a-b-1.0_2-r44_0.tar.bz2" : {"fn": "x-1-0.conda"}},
		"removed": ["gone-1-0.conda"], "packages.conda":{"r-a-b-2.0-h1_0.conda":{"depends":[]}}}`))
	require.NoError(t, err)
	require.Len(t, x, 1)
	require.Equal(t, []release{{"1.0_2", "r44_0"}, {"2.0", "h1_0"}}, x.releases("r-a-b"))
}

func TestMayMatch(t *testing.T) {
	for restriction, want := range map[string]bool{
		"": true, "==1.20": true, "==1.2": false, "=1": true, "==1": false, "==1.*": true, "1.2.*": false, ">=9": true,
	} {
		require.Equal(t, want, mayMatch([]release{{version: "1.20.0"}}, restriction), restriction)
	}
}

func TestChannelsOf(t *testing.T) {
	t.Setenv(environment.CondaVariable, "https://site:secret@mirror.example/conda")
	var names []string
	for _, c := range channelsOf(&environment.Plan{Channels: []string{"defaults",
		"https://conda.anaconda.org/bioconda/", "lab", "https://repo.anaconda.com/pkgs/main",
		"https://me:secret@lab.example/channel"}}) {
		names = append(names, c.name)
		require.NotContains(t, c.relayURL(), "secret")
	}
	require.Equal(t, []string{"conda-forge", "bioconda", "lab", "https://lab.example/channel"}, names)
}

func TestTokensStayOutOfResults(t *testing.T) {
	const token = "ab-01234567-89ab-cdef-0123-456789abcdef"
	c := newChannel("t/" + token + "/lab")
	require.Equal(t, "lab", c.name)
	require.Contains(t, c.url, token)
	require.NotContains(t, c.lacks("a").Error(), token)
	remote := rRemote{kind: "url", address: "https://git.example/a.tar.gz?private_token=" + token + "&sha=v1"}
	require.Equal(t, "https://git.example/a.tar.gz?private_token=&sha=v1", remote.String())
}

func TestImportedDependencyOfAnIndexPackage(t *testing.T) {
	installed := environment.Frozen{Packages: []environment.Package{{Ecosystem: environment.Python, Name: "lab-core"}}}
	p := python{builder: &builder{frozen: installed}, skipped: []string{"lab_core", "nosuch"}}
	p.conda.channels = []*channel{{index: index{}}}
	p.Plan.Requirements = []environment.Requirement{
		{Ecosystem: environment.Python, Name: "lab-core", Origin: environment.FromCode}}
	require.Len(t, p.applicable(t.Context()), 1)
	p.Previous, p.KeepAll = &installed, true
	require.Empty(t, p.applicable(t.Context()), "the solver must not choose its version")
	p.noteSkipped()
	require.Equal(t, []string{"nosuch"}, p.frozen.Notes[0].Subjects)
}

func TestWheelsOf(t *testing.T) {
	page := `<a href="a-1.0-cp39-cp39-manylinux2014_` + machine + `.whl#sha256=1">
		<a href="a-1.0-cp310-cp310-win_amd64.whl"> <a href="a-1.0-cp311-cp311-musllinux_1_1_` + machine + `.whl">
		<a href="a-1.0-cp313-abi3-manylinux_2_28_` + machine + `.whl"> <a href="a-1.0.1-py3-none-any.whl">`
	var supported []string
	for _, minor := range []string{"3.9", "3.10", "3.11", "3.12", "3.13", "3.14"} {
		for _, w := range wheelsOf(page, "1.0") {
			if w.supports(minor) {
				supported = append(supported, minor)
			}
		}
	}
	require.Equal(t, []string{"3.9", "3.13", "3.14"}, supported)
}

func TestChangedVersions(t *testing.T) {
	conda := func(name, version string) environment.Package {
		return environment.Package{Ecosystem: environment.Conda, Name: name, Version: version}
	}
	before := []environment.Package{conda("kept", "1"), conda("gone", "1"), conda("up", "1"), conda("pytorch", "2.1")}
	after := []environment.Package{conda("kept", "1"), conda("new", "1"), conda("up", "2"),
		{Ecosystem: environment.Python, Name: "torch", Version: "2.2"}}
	require.Equal(t, []string{"up 1 → 2", "torch 2.1 → 2.2"}, changedVersions(before, after))
}
