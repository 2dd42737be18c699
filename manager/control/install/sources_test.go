package install_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
	"kiosc/cluster/spec"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/install"
)

func TestSettings_CannotBuild(t *testing.T) {
	const auto, mirror = install.CondaAuto, "https://mirror.test"
	open, none := egress.Policy{}, egress.Policy{Restricted: true}
	listed := egress.Policy{Restricted: true, Allow: []string{"*.anaconda.org:443"}}
	for i, c := range []struct {
		settings  install.Settings
		policy    egress.Policy
		python, r string
	}{
		{install.Settings{}, open, "does not use Conda", "does not use Conda"},
		{install.Settings{Conda: install.CondaOff, Proxy: mirror}, open, "does not use Conda", "does not use Conda"},
		{install.Settings{Conda: auto}, open, "", ""},
		{install.Settings{Conda: auto}, listed, "", ""},
		{install.Settings{Conda: auto, Proxy: mirror}, none, "blocks conda.anaconda.org:443", "blocks conda"},
		{install.Settings{Conda: auto, PythonIndex: mirror}, open, "none for Conda", ""},
		{install.Settings{Conda: auto, CRAN: mirror}, open, "", "none for Conda"},
		{install.Settings{Conda: auto, CRAN: mirror, Proxy: mirror}, open, "", ""},
		{install.Settings{Conda: mirror, CRAN: mirror, PythonIndex: mirror}, none, "", ""},
	} {
		for language, want := range map[environment.Ecosystem]string{environment.Python: c.python, environment.R: c.r} {
			got := c.settings.CannotBuild(language, c.policy).String()
			require.Contains(t, got, want, "case %d, %s", i, language)
			require.Equal(t, want == "", got == "", "case %d, %s: %s", i, language, got)
		}
	}
}

func TestParse_NetworkSettings(t *testing.T) {
	for _, c := range []struct {
		parse   func(string) (string, error)
		valid   map[string]string
		invalid []string
	}{
		{install.ParseConda, map[string]string{"Off": "off", "auto": "auto", "http://a.test/c": "http://a.test/c"},
			[]string{"none", "https://a.test/conda-forge/", "https://ana:se/cret@a.test"}},
		{install.ParseProxy, map[string]string{"": "", "http://ana:p=%40@a.test:3128/": "http://ana:p=%40@a.test:3128/"},
			[]string{"a.test:3128", "socks5://a.test", "http://a.test/proxy.pac", "http://ana:se/cret@a.test"}},
		{install.ParseNoProxy, map[string]string{"*.A.test": ".a.test", ".a.test": ".a.test", "Git": "git",
			"192.0.2.7": "192.0.2.7"}, []string{"*", "a.test:443", "192.0.2.0/24"}},
	} {
		for text, want := range c.valid {
			got, err := c.parse(text)
			require.NoError(t, err, text)
			require.Equal(t, want, got)
		}
		for _, text := range c.invalid {
			_, err := c.parse(text)
			require.ErrorContains(t, err, "enter ", text)
			require.NotContains(t, err.Error(), "cret")
		}
	}
}

func TestEnsure_KeepsTheProxyOutOfTheCommand(t *testing.T) {
	f := newFixture(t)
	f.settings = install.Settings{
		Conda:        "https://t0ken@conda.test/",
		Bioconductor: "http://ana:pa55@bioc.test:81/",
		Proxy:        "http://bob:s3cret@proxy.test:3128",
		NoProxy:      []string{".site.test"},
		CA:           "certificates",
	}
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		fmt.Fprintln(r.output, r.Limits.Env, r.Proxy)
		return transfer.InstallResult{}
	}
	f.create("p1", "a", "one")
	f.start("a", image)
	job := f.runs[0]
	require.Equal(t, []string{"KIOSC_BIOCONDUCTOR_URL=http://ana:pa55@bioc.test:81",
		"KIOSC_CONDA_URL=https://t0ken@conda.test"}, job.Limits.Env)
	require.Equal(t, []string{"bioc.test:81", "conda.test:443"}, job.Mirrors, "the firewall does not open the proxy")
	require.Equal(t, []any{f.settings.Proxy, f.settings.NoProxy, f.settings.CA}, []any{job.Proxy, job.NoProxy, job.CA})
	require.Contains(t, f.log("a"), "bob:<masked>@")
	require.NotRegexp(t, "t0ken|pa55|s3cret", f.log("a"))
}

func TestEnsure_BuildsNothingWithoutConda(t *testing.T) {
	f := newFixture(t)
	f.settings.Conda = install.CondaOff
	f.create("p1", "a", "one", func(s *spec.Spec) { s.InstallCommand = environment.Framework{"python:dash"}.Command() })
	_, _, err := f.ensure("a")
	require.ErrorContains(t, err, "this site does not use Conda")
	require.Empty(t, f.runs)
}
