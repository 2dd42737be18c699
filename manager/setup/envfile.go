//go:build linux

package setup

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"kiosc/manager/settings"
)

const addedComment = "# Added by kiosc setup. You can edit these lines."

// envFile is a service's environment file. Edits keep all other lines byte for byte.
type envFile struct {
	path string
	// saved is the content on disk, and text the edited one, whose variables are in values.
	saved, text string
	values      map[string]string
}

func readEnvFile(path string) (*envFile, error) {
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("reading the settings: %w", err)
	}
	f := &envFile{path: path, saved: string(raw), text: string(raw)}
	f.values, err = f.parse(f.text)
	return f, err
}

func (f *envFile) parse(text string) (map[string]string, error) {
	parsed := settings.ParseEnvironmentFile([]byte(text))
	if len(parsed.Mistakes) > 0 {
		return nil, inFile(f.path, parsed.Mistakes)
	}
	return variables(parsed.Variables), nil
}

// variables omits empty values, which mean the default.
func variables(lines []string) map[string]string {
	values := make(map[string]string)
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		if values[name] = value; value == "" {
			delete(values, name)
		}
	}
	return values
}

func inFile(path string, mistakes settings.Mistakes) (located settings.Mistakes) {
	for _, text := range mistakes {
		located = append(located, path+": "+text)
	}
	return located
}

var (
	needsNoQuotes = regexp.MustCompile(`^[\w./:,@+=-]+$`)
	escapeQuoted  = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`, "`", "\\`")
)

func assignment(name, value string) string {
	if needsNoQuotes.MatchString(value) {
		return name + "=" + value
	}
	return name + `="` + escapeQuoted.Replace(value) + `"`
}

// set appends a variable, and removes the line that an earlier call wrote for it.
func (f *envFile) set(name, value string) error {
	if strings.ContainsFunc(value, unicode.IsControl) {
		return mistake("%s contains a line break or another control character", name)
	}
	text := f.without(name)
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	if strings.HasSuffix(text, "\\\n") { // the empty line ends the continuation
		text += "\n"
	}
	if !strings.Contains(text, addedComment) {
		text += "\n" + addedComment + "\n"
	}
	want := maps.Clone(f.values)
	want[name] = value
	return f.replace(text+assignment(name, value)+"\n", name, want)
}

// unset removes the line that set wrote.
func (f *envFile) unset(name string) error {
	want := maps.Clone(f.values)
	delete(want, name)
	return f.replace(f.without(name), name, want)
}

func (f *envFile) without(name string) string {
	return strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(f.text)), func(line string) bool {
		return strings.TrimRight(line, "\r\n") == assignment(name, f.values[name])
	}), "")
}

// replace accepts a text only if systemd would read the wanted variables from it.
func (f *envFile) replace(text, name string, want map[string]string) error {
	if got, err := f.parse(text); err != nil || !maps.Equal(got, want) {
		return mistake("%s: %s cannot be changed safely; edit the file by hand", f.path, name)
	}
	f.text, f.values = text, want
	return nil
}

// save keeps the file's owner and any symbolic link to it, but denies access to other users, because of secrets.
func (f *envFile) save() error {
	if f.text == f.saved {
		return nil
	}
	path, mode, uid, gid := f.path, os.FileMode(0o600), -1, -1
	if info, err := os.Stat(path); err == nil {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return fmt.Errorf("writing the settings: %w", err)
		}
		owner := info.Sys().(*syscall.Stat_t)
		mode, uid, gid = info.Mode().Perm()&^0o007, int(owner.Uid), int(owner.Gid)
	}
	if now, _ := os.ReadFile(path); string(now) != f.saved {
		return fmt.Errorf("%s was edited in the meantime", f.path)
	}
	if err := writeFile(path, []byte(f.text), mode, uid, gid); err != nil {
		return err
	}
	f.saved = f.text
	return nil
}
