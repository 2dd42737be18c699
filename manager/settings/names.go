package settings

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"kiosc/cluster/human"
)

// ours begin the names of Kiosc's settings, and of nobody else's.
var ours = []string{"KIOSC_", "PROJECTROLES_", "FILESFOLDERS_", "AUTH_LDAP", "SOCIAL_AUTH_OIDC_"}

// others are names of this kind that no program reads: for the Makefile, the compose files, tests and benchmarks.
var others = []string{"KIOSC_NO_INSTALL", "KIOSC_IMAGE", "KIOSC_ETC", "KIOSC_TESTBED_*", "KIOSC_BENCH_*"}

// original has the settings of the original Kiosc that do nothing here, with what takes their place.
var original = []struct{ names, instead string }{
	{"KIOSC_DOCKER_NETWORK", "each project has a dedicated network from KIOSC_SUBNET_POOL"},
	{"KIOSC_CONTAINER_DEFAULT_LOG_LINES", "choose the number of lines on the app's page"},
	{"KIOSC_SERVER_VERSION", "KIOSC_IMAGE sets the version in the Compose files"},
	{"kIOSC_DOCKER_ACTION_MIN_DELAY", "use KIOSC_DOCKER_ACTION_MIN_DELAY, with a capital K"},
	{"PROJECTROLES_SEND_EMAIL", "email is enabled if EMAIL_URL is set"},
	{"PROJECTROLES_EMAIL_SENDER_REPLY PROJECTROLES_DISABLE_CATEGORIES PROJECTROLES_*_PAGINATION " +
		"PROJECTROLES_*_INCLUDE* PROJECTROLES_TEMPLATE_INCLUDE_PATH PROJECTROLES_API_USER_DETAIL_RESTRICT " +
		"PROJECTROLES_BROWSER_WARNING PROJECTROLES_ENABLE_PROFILING PROJECTROLES_HIDE_PROJECT_APPS " +
		"PROJECTROLES_READ_ONLY_MSG PROJECTROLES_SIDEBAR_ICON_SIZE PROJECTROLES_SUPPORT_CONTACT", "it has no " +
		"replacement"},
	{"FILESFOLDERS_MAX_ARCHIVE_SIZE FILESFOLDERS_SERVE_AS_ATTACHMENT FILESFOLDERS_LINK_BAD_REQUEST_MSG " +
		"FILESFOLDERS_SHOW_LIST_COLUMNS", "it has no replacement"},
	{"LDAP_ALT_DOMAINS LDAP_DEBUG", "see AUTH_LDAP_USERNAME_DOMAIN and KIOSC_LOG_LEVEL"},
	{"AXES_*", "failed logins are always rate limited"},
	{"DJANGO_ALLOWED_HOSTS DJANGO_SECURE_*", "use KIOSC_URL and KIOSC_TLS_CERT"},
	{"DJANGO_DEBUG LOGGING_*", "use KIOSC_LOG_LEVEL"},
	{"DJANGO_*", "Kiosc no longer uses Django"},
	{"DATABASE_URL POSTGRES_* REDIS_URL CELERY_*", "managers store the state without an external database"},
	{"UVICORN_WORKERS", "it has no replacement"},
}

// variableNames returns the variables of all settings, and those that only commands read. Callers share the maps.
var variableNames = sync.OnceValues(func() (known, command map[string]bool) {
	known, command = make(map[string]bool), make(map[string]bool)
	for _, section := range new(Values).table() {
		for _, row := range section.Settings {
			for _, s := range row.split() {
				known[s.Variable], command[s.Variable] = true, section.Of == Command
			}
		}
	}
	return known, command
})

// Ignored returns the variables of an environment that have one of Kiosc's prefixes but resemble no setting. They may
// belong to a script, so Read accepts them.
func Ignored(environment []string) (names []string) {
	known, _ := variableNames()
	for _, line := range environment {
		name, _, _ := strings.Cut(line, "=")
		if !isOurs(name) || known[name] || anyFits(others, []string{name}) {
			continue
		}
		if _, replaced := replacement(name); !replaced && nearMiss(name, known) == "" {
			names = append(names, name)
		}
	}
	return names
}

// checkNames rejects misspelled settings, and notes those that do nothing.
func (v *Values) checkNames(given []string) (mistakes Mistakes) {
	known, command := variableNames()
	for _, name := range given {
		instead, replaced := replacement(name)
		switch {
		case command[name] && v.of != Command:
			v.Notices = append(v.Notices, name+" applies only to CLI commands; remove it from this environment")
		case known[name] || anyFits(others, []string{name}):
		case replaced:
			v.Notices = append(v.Notices, fmt.Sprintf("%s from Kiosc 0.5 is ignored: %s", name, instead))
		case isOurs(name):
			if meant := nearMiss(name, known); meant != "" {
				mistakes = append(mistakes, name+" is not a setting; did you mean "+meant+"?")
			}
		}
	}
	return mistakes
}

func isOurs(name string) bool {
	for _, prefix := range ours {
		if strings.HasPrefix(strings.ToUpper(name), prefix) {
			return true
		}
	}
	return false
}

// anyFits tells whether one of the names fits one of the patterns, in which * stands for anything.
func anyFits(patterns, names []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			ok, _ := path.Match(pattern, name)
			return ok
		})
	})
}

func replacement(name string) (instead string, found bool) {
	for _, o := range original {
		if anyFits(strings.Fields(o.names), []string{name}) {
			return o.instead, true
		}
	}
	return "", false
}

// longName is the length from which a name may have two typos. Among shorter names, two edits make another word, such
// as KIOSC_HOME from KIOSC_NAME.
const longName = 16

// nearMiss returns the setting that name is a misspelling of, or "" if there is none.
func nearMiss(name string, known map[string]bool) (meant string) {
	name = strings.ToUpper(name)
	limit := 1
	if len(name) >= longName {
		limit = 2
	}
	for _, other := range slices.Sorted(maps.Keys(known)) {
		if d := human.Edits(name, other); d <= limit {
			meant, limit = other, d-1
		}
	}
	// Only secrets take this suffix. Ignoring KIOSC_TLS_CERT_FILE would start a manager without TLS.
	if base := strings.TrimSuffix(name, inFile); meant == "" && known[base] {
		return base
	}
	return meant
}
