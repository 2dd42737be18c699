package settings

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/notation"
	"kiosc/cluster/textfile"
)

// EnvironmentFile is a parsed file for systemd's EnvironmentFile=.
type EnvironmentFile struct {
	// Variables are the intended assignments, as NAME=value.
	Variables []string
	// Mistakes describe the assignments that systemd would skip or misread. Kiosc cannot tolerate them, because it
	// never sees the file at startup.
	Mistakes Mistakes
	// Notices describe suspicious lines that may be intended.
	Notices []string
}

var (
	systemdName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	// settingName finds the variable in an invalid line. The rest of the line may be a secret.
	settingName = regexp.MustCompile(`^\W*(?:[a-z]+ +)?([A-Z]+_[A-Z\d_]+)(?:\W|$)`)
	// systemd removes neither typographic quotes nor a comment after a value.
	literalDecoration = regexp.MustCompile(`^[“„‘‚].*[”“’‘]$|\s#`)
)

// ParseEnvironmentFile reads variables as systemd does, and reports everything that systemd would skip.
func ParseEnvironmentFile(raw []byte) (f EnvironmentFile) {
	text, err := textfile.Decode(raw)
	if err != nil || bytes.IndexByte(raw, 0) >= 0 {
		f.Mistakes = Mistakes{"The file is in UTF-16 or contains NUL, so systemd cannot read it. Save it as UTF-8."}
	}
	lines := bytes.Split(raw, []byte("\n"))
	earlier := make(map[string]notation.Variable)
	for _, v := range notation.Variables(string(text), notation.Systemd) {
		place := fmt.Sprintf("Line %d", v.Line)
		named := settingName.FindStringSubmatch(v.Written)
		if named != nil {
			place += " (" + named[1] + ")"
		}
		switch cause := misread(v, lines[min(v.Line, len(lines))-1]); {
		case v.Name == "" && named == nil:
			f.Notices = append(f.Notices, place+" is ignored, because it is not of the form NAME=value.")
		case cause != "":
			f.Mistakes = append(f.Mistakes, place+": "+cause)
		case literalDecoration.MatchString(v.Value) || strings.ContainsFunc(v.Value, notation.Invisible):
			f.Notices = append(f.Notices,
				place+": The value includes typographic quotes, a # comment or an invisible character.")
		case earlier[v.Name].Line > 0 && earlier[v.Name].Value != v.Value:
			f.Notices = append(f.Notices, fmt.Sprintf("%s overrides line %d.", place, earlier[v.Name].Line))
		}
		if v.Problem == "" {
			earlier[v.Name] = v
			f.Variables = append(f.Variables, v.Name+"="+v.Value)
		}
	}
	return f
}

// misread says why systemd would not set a variable as intended. saved is its first line before decoding.
func misread(v notation.Variable, saved []byte) string {
	switch {
	case v.Name == "":
		return "systemd ignores this line. " + v.Problem.String()
	case v.Problem != "":
		return v.Problem.String()
	case bytes.HasPrefix(saved, []byte("\ufeff")):
		return "systemd ignores a variable after a byte order mark (BOM). Save the file as UTF-8 without a BOM."
	case strings.ContainsFunc(v.Written, notation.Invisible):
		return "systemd ignores this line, because the name has an invisible character. Retype it."
	case !systemdName.MatchString(v.Written):
		return `systemd ignores this line. Remove "export" or other text before the name, which may have only ` +
			"letters, digits and underscores."
	case !utf8.ValidString(v.Value):
		return "The value is not UTF-8, so systemd cannot read it. Save the file as UTF-8."
	case bytes.HasSuffix(saved, []byte("\\\r")) && !bytes.HasSuffix(saved, []byte("\\\\\r")):
		return "systemd does not continue a line that ends in CRLF. Save the file with LF line endings."
	}
	return ""
}
