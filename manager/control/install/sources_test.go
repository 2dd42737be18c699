package install_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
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
