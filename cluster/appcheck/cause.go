package appcheck

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

const (
	traceback = "Traceback (most recent call last)"
	// maxShown limits a line in a message, in bytes.
	maxShown = 400
)

var (
	escapeSequence = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)
	pythonError    = regexp.MustCompile(`^(?:[\w.]+\.)?(?:[A-Z]\w*)?(?:Error|Exception|NotFound|Exit)(?::|$)`)
	pythonPlace    = regexp.MustCompile(`File "([^"<]+)", line (\d+)|^\W*(/\S+\.py):(\d+)`)
	rError         = regexp.MustCompile(`^(?:Warning: )?(Error(?: in .*| ?:.*))`)
	rFrame         = regexp.MustCompile(`^(\d+: |Calls: |In addition: |Execution halted|Backtrace:|Warning|Error in |Error ?:)`)
	rSyntax        = regexp.MustCompile(`\S+:\d+:\d+: unexpected .*`)
	loaderError    = regexp.MustCompile(`error while loading shared libraries|: No module named `)
	urlPassword    = regexp.MustCompile(`(://[^/\s:@]*:)[^/\s@]+@`)
)

// cause is a kind of error.
type cause struct {
	pattern *regexp.Regexp
	remedy  func(subject string) msg.Text
	// certain means that no input can avoid the error, and installation that it lies in the environment.
	certain, installation bool
}

// causes are tried in order. The first group of a pattern is the subject of the remedy.
var causes = []cause{
	{regexp.MustCompile(`(lib[\w.+-]*\.so[\d.]*): cannot open shared object`), func(library string) msg.Text {
		return msg.New("Add the Conda package that provides %s to environment.yml, or use an image that has this "+
			"library.", library)
	}, true, true},
	{regexp.MustCompile(`No module named '?(\w+)`), func(module string) msg.Text {
		return msg.New("Add the package that provides %s to the dependency file, such as requirements.txt, and "+
			"deploy again.", module)
	}, true, true},
	{regexp.MustCompile(`there is no package called (?:[‘'"]|<U\+2018>)?([\w.]+)`), func(name string) msg.Text {
		return msg.New("Add the package %s to the dependency file, such as renv.lock or DESCRIPTION, and deploy "+
			"again.", name)
	}, true, true},
	{regexp.MustCompile(`ImportError|is not an exported object|package or namespace load failed`),
		fixed("Check the packages and their versions in the dependency file, and deploy again."), true, true},
	{regexp.MustCompile(`SyntaxError|IndentationError|TabError|:\d+:\d+: unexpected|Error sourcing`),
		fixed("Correct the syntax, and deploy again."), true, false},
	{regexp.MustCompile(`could not find function "([^"]+)"`), func(name string) msg.Text {
		return msg.New("Define %s, or load its package with library(), and deploy again.", name)
	}, true, false},
	{regexp.MustCompile(`FileNotFoundError|cannot open (?:the connection|file)|No such file or directory`),
		fixed("Check that the file is deployed or mounted, and that its path is relative to the app's folder."),
		false, false},
}

func fixed(remedy msg.Text) func(string) msg.Text { return func(string) msg.Text { return remedy } }

func causeOf(line string) cause {
	if i := slices.IndexFunc(causes, func(c cause) bool { return c.pattern.MatchString(line) }); i >= 0 {
		return causes[i]
	}
	return cause{}
}

func remedy(line string) msg.Text {
	c := causeOf(line)
	if c.pattern == nil {
		return "Fix the error, and deploy again."
	}
	groups := c.pattern.FindStringSubmatch(line)
	return c.remedy(groups[len(groups)-1])
}

// oneLine removes what a terminal would interpret.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(escapeSequence.ReplaceAllString(text, ""),
		func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }), " ")
}

// DecisiveLine returns the last error in the output of Python or R, or "" if there is none.
func DecisiveLine(output []string) (found string) {
	lines := make([]string, len(output))
	for i, line := range output {
		lines[i] = oneLine(human.Truncate(line, wire.MaxFindingLine))
	}
	var place, syntax string
	for i, line := range lines {
		if at := pythonPlace.FindStringSubmatch(line); at != nil && !strings.Contains(line, "/lib/python") &&
			!strings.Contains(line, "/kiosc-deps/") {
			place = " (" + at[1] + at[3] + ", line " + at[2] + at[4] + ")"
		}
		switch r := rError.FindStringSubmatch(line); {
		case pythonError.MatchString(line) && (place != "" || r == nil):
			found, place = line+place, ""
		case rSyntax.MatchString(line):
			found = rSyntax.FindString(line)
			syntax = found
		case r != nil:
			found = r[1] + continuation(r[1], lines[i+1:])
			if syntax != "" && strings.Contains(found, "Error sourcing") { // Shiny has printed the cause before
				found = syntax
			}
		case loaderError.MatchString(line):
			found = line
		}
	}
	return found
}

// continuation returns the lines onto which R has wrapped an error message.
func continuation(first string, next []string) (text string) {
	for _, line := range next[:min(len(next), 3)] {
		if !strings.HasSuffix(first, ":") && !strings.HasPrefix(line, "!") || rFrame.MatchString(line) {
			break
		}
		first, text = line, text+" "+line
	}
	return text
}

// Explain adds the error in an app's output, and its remedy, to the reason for which the app has failed.
func Explain(reason msg.Text, output, secrets []string) msg.Text {
	if strings.Contains(reason.String(), "exit code 0") {
		return msg.Join(" ", reason, "If it calls stopApp() or quit() when a session ends, remove that call, because "+
			"each user who leaves would stop the app.")
	}
	line := show(DecisiveLine(output), secrets)
	if line == "" {
		return reason
	}
	return msg.Join(" ", reason, msg.New("Its last error was: %s. %s", line, remedy(line)))
}

// Describe words a finding, without the secrets. It is empty for an unknown kind.
func Describe(f wire.Finding, secrets []string) msg.Text {
	switch line := show(f.Line, secrets); {
	case f.Kind == wire.CodeFails && causeOf(line).certain:
		return msg.New("The app's code fails: %s. %s", line, remedy(line))
	case f.Kind == wire.CodeFails:
		return msg.New("The app's code fails: %s. %s If the app works only for real users, set a heartbeat URL to "+
			"skip this check.", line, remedy(line))
	case f.Kind == wire.PartFails && causeOf(line).certain:
		return msg.New("A part of the start page shows an error: %s. %s", line, remedy(line))
	case f.Kind == wire.PartFails:
		return msg.New("A part of the start page shows an error: %s.", line)
	case f.Kind == wire.SessionUnclear && line != "":
		return msg.New("The test session ended with an error that may not occur in a browser: %s. Open the app to "+
			"check it.", line)
	case f.Kind == wire.SessionUnclear:
		return "The app refused or closed the test session. Open the app to check it."
	case f.Kind == wire.Unfinished:
		return "The app's code was still running when the check ended. Open the app to check it."
	}
	return ""
}

// show prepares a line for a sentence. It masks before it truncates, so that no part of a secret remains.
func show(line string, secrets []string) string {
	line = oneLine(line)
	for _, secret := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) }) {
		if secret = oneLine(secret); len(secret) >= 4 { // shorter ones would match everywhere
			line = strings.ReplaceAll(line, secret, "***")
		}
	}
	return strings.TrimRight(human.Truncate(urlPassword.ReplaceAllString(line, "$1***@"), maxShown), ". ")
}
