package install

import (
	"net/url"
	"strings"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

// The values of Settings.Conda other than a URL.
const (
	// CondaAuto uses the public channels if the site seems to have access to them.
	CondaAuto = "auto"
	CondaOff  = "off"
)

var publicConda = egress.Destination{Host: "conda.anaconda.org", Protocol: egress.TCP, Port: 443}

// ParseConda validates Settings.Conda.
func ParseConda(text string) (string, error) {
	if word := strings.ToLower(text); word == CondaAuto || word == CondaOff {
		return word, nil
	}
	if _, err := ParseMirror(text); err != nil {
		return "", msg.Error("enter auto, off, or an HTTP or HTTPS URL without a query, and percent-encode special " +
			"characters in its password")
	}
	if strings.HasSuffix(strings.TrimRight(text, "/"), "/conda-forge") {
		return "", msg.Error("enter the URL above the channels, without /conda-forge")
	}
	return text, nil
}

// ParseProxy validates the optional URL of an HTTP proxy. Its error never quotes the credentials.
func ParseProxy(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" || !validPort(u.Port()) ||
		strings.Trim(u.Path, "/") != "" || strings.ContainsAny(text, " ?#") {
		return "", msg.Error("enter the proxy's URL without a path, such as http://proxy.example.org:3128, and " +
			"percent-encode special characters in its password")
	}
	return text, nil
}

// ParseNoProxy returns a host, or a domain with a leading dot, which is the notation that all tools read in NO_PROXY.
func ParseNoProxy(text string) (string, error) {
	if strings.HasPrefix(text, ".") {
		text = "*" + text
	}
	if name := strings.ToLower(text); egress.ValidName(name) { // a rule has no unqualified name
		return name, nil
	}
	rule, err := egress.ParseRule(text)
	if err != nil || !rule.Ports.All() || rule.Name == "" && !rule.Prefix.IsSingleIP() {
		return "", msg.Error("enter host names, IP addresses, or domains such as *.example.org, without ports")
	}
	return strings.TrimPrefix(rule.String(), "*"), nil
}

func (s *Settings) condaOff() bool { return s.Conda == "" || s.Conda == CondaOff }

// condaMirror is empty if the site has none.
func (s *Settings) condaMirror() string {
	if s.condaOff() || s.Conda == CondaAuto {
		return ""
	}
	return strings.TrimRight(s.Conda, "/")
}

// checkCommand refuses to build an environment on a site without Conda, which would use the public channels.
func (s *Settings) checkCommand(command string) error {
	if _, builds := environment.ParseCommand(command); builds && s.condaOff() {
		return msg.Error("The app's environment cannot be built, because this site does not use Conda. Ask an "+
			"administrator to set KIOSC_CONDA_URL.", errCommand)
	}
	return nil
}

// CannotBuild returns why a project with the policy has no access to the Conda packages of an environment for the
// language, and the remedy. It is empty if the settings allow a build.
func (s *Settings) CannotBuild(language environment.Ecosystem, policy egress.Policy) msg.Text {
	// Such a site probably has no route to the internet.
	onlyMirror := s.Proxy == "" &&
		(language == environment.Python && s.PythonIndex != "" || language == environment.R && s.CRAN != "")
	switch {
	case s.condaOff():
		return "This site does not use Conda. An administrator can turn it on with KIOSC_CONDA_URL."
	case s.condaMirror() != "":
		return ""
	case onlyMirror:
		return "This site has a package mirror, but none for Conda. An administrator can set one with KIOSC_CONDA_URL."
	case !policy.Allows(publicConda):
		return msg.New("The project's egress policy blocks %s. Allow it, or ask an administrator for a Conda mirror.",
			publicConda.String())
	}
	return ""
}
