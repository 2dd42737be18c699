package install

import (
	"cmp"
	"encoding/base64"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// DefaultTimeout allows for compiling R packages.
const DefaultTimeout = time.Hour

// Settings are the site's rules for installations.
type Settings struct {
	// PythonIndex, CRAN and Bioconductor are the URLs of package mirrors, and can have credentials. All are optional.
	PythonIndex, CRAN, Bioconductor string
	// Conda is such a URL, CondaAuto or CondaOff. Empty means CondaOff, so that no zero value reaches the internet.
	Conda string
	// Proxy is the optional URL of an HTTP proxy, and can have credentials. NoProxy are the hosts that bypass it.
	Proxy   string
	NoProxy []string
	// CA has additional trusted certificates in PEM format.
	CA string
	// Timeout is 0 for DefaultTimeout.
	Timeout time.Duration
	// The limits of every app, as in wire.Spec.
	NoFileSoft, NoFileHard, MaxProcesses int64
	Capabilities                         []string
}

// ParseMirror validates the optional URL of a package mirror. Its error never quotes the credentials.
func ParseMirror(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	u, err := url.Parse(text)
	// renv splits its variable at semicolons, and reads what precedes an equals sign as a name.
	if err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" ||
		strings.ContainsAny(text, " ;=?#") || strings.Contains(u.Path, "@") || !validPort(u.Port()) {
		return "", msg.Error("enter an HTTP or HTTPS URL without a query, and percent-encode special characters in " +
			"its password")
	}
	return text, nil
}

func validPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return text == "" || err == nil && port > 0
}

// environment returns the variables from which the tools read their mirror. Stored install commands rely on
// RENV_CONFIG_REPOS_OVERRIDE, which replaces every repository, so newer ones unset it.
func (s *Settings) environment() (env []string) {
	if u, err := url.Parse(s.PythonIndex); err == nil && u.Host != "" {
		env = append(env, "PIP_INDEX_URL="+s.PythonIndex, "UV_DEFAULT_INDEX="+s.PythonIndex)
		if u.Scheme == "http" { // pip would ignore the index
			env = append(env, "PIP_TRUSTED_HOST="+u.Host)
		}
	}
	if cran := strings.TrimRight(s.CRAN, "/"); cran != "" {
		env = append(env, "CRAN="+cran, "RENV_CONFIG_REPOS_OVERRIDE="+cran)
	}
	if bioconductor := strings.TrimRight(s.Bioconductor, "/"); bioconductor != "" {
		env = append(env, environment.BioconductorVariable+"="+bioconductor)
	}
	if conda := s.condaMirror(); conda != "" {
		env = append(env, environment.CondaVariable+"="+conda)
	}
	return env
}

// mirrorURLs includes empty ones.
func (s *Settings) mirrorURLs() []string {
	return []string{s.PythonIndex, s.CRAN, s.Bioconductor, s.condaMirror()}
}

func (s *Settings) mirrors() (list []*url.URL) {
	for _, text := range s.mirrorURLs() {
		if u, err := url.Parse(text); err == nil && u.Host != "" {
			list = append(list, u)
		}
	}
	return list
}

// addresses returns transfer.Install.Mirrors.
func (s *Settings) addresses() (list []string) {
	for _, u := range s.mirrors() {
		port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
		list = append(list, net.JoinHostPort(u.Hostname(), port))
	}
	return list
}

// logins returns the credentials of the mirrors and the proxy as they were entered: user:password, or a token.
func (s *Settings) logins() (list []string) {
	for _, text := range append(s.mirrorURLs(), s.Proxy) {
		_, rest, _ := strings.Cut(text, "://")
		if end := strings.LastIndexByte(rest, '@'); end > 0 {
			list = append(list, rest[:end])
		}
	}
	return list
}

// mask hides the passwords in the forms that tools print.
func (s *Settings) mask() *strings.Replacer {
	var secrets, pairs []string
	for _, login := range s.logins() {
		rawUser, rawPassword, _ := strings.Cut(login, ":")
		user, _ := url.PathUnescape(rawUser) // ParseMirror has checked both
		password, _ := url.PathUnescape(rawPassword)
		secrets = append(secrets, cmp.Or(rawPassword, rawUser), cmp.Or(password, user),
			url.QueryEscape(cmp.Or(password, user)), base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may start with another
	for _, secret := range secrets {
		if secret != "" {
			pairs = append(pairs, secret, spec.Masked)
		}
	}
	return strings.NewReplacer(pairs...)
}
