// Package settings has the one table of all settings of Kiosc, and reads them from flags and the environment into the
// places where they are used.
//
// A setting is a row of the table: its variable, its flag, where it has to be the same, its form with default and
// limits, and its description. The flags, deploy/env.example, docs/settings.md and the names that are known are made
// from the table; nothing else reads the environment. The package starts nothing and opens no connection.
// The settings of nodes exist only on Linux; other platforms have only those of commands.
//
// What must always hold:
//   - All mistakes are reported together, each under the name by which the setting was given.
//   - Neither an error nor a notice has the value of a secret in it.
package settings

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// Program is what has settings. Sections of the table are for one or more of them.
type Program uint8

// The programs.
const (
	Manager Program = 1 << iota
	Agent
	Dev     // a manager and an agent in one process
	Command // what people run beside them
)

// Scope says where a setting has to be the same. Some of scope Site can also be changed while managers run; see
// Runtime.
type Scope uint8

// The scopes.
const (
	Node Scope = iota // each node may have another value
	Site              // all managers must have the same
)

// Setting is a row of the table.
type Setting struct {
	Variable string
	// Flag is the name of its flag without the dashes; empty for none. One that ends in -file takes a file with a
	// secret.
	Flag  string
	Scope Scope
	Value *Value
	// Help are sentences. The first one also describes the flag.
	Help msg.Text
}

// Runtime tells whether administrators can set it for the whole site while managers run. A flag or variable goes before
// that.
func (s *Setting) Runtime() bool { return s.Value.title != "" }

// Section are settings that belong together.
type Section struct {
	Title    msg.Text
	About    string
	Of       Program
	Settings []Setting
}

const s3Title msg.Text = "S3 storage"

// LogFormat is the form of a node's log.
type LogFormat string

// The forms.
const (
	LogText LogFormat = "text"
	LogJSON LogFormat = "json"
)

// Values are the settings of one program, each where it is used. The exported ones are complete once Read has
// succeeded.
type Values struct {
	nodeValues
	Name, DataDir string
	LogLevel      slog.Level
	LogFormat     LogFormat
	Join          []string // cluster ports of managers
	JoinToken     string
	// Addr and Token are of the manager that commands talk to, empty for the one on this machine. CAs may have signed
	// its certificate; nil for those of the system.
	Addr, Token string
	CAs         *x509.CertPool
	Passphrase  string // of a backup
	// UndecodedPassphrase holds the bytes of the passphrase file, if there is one.
	UndecodedPassphrase string
	// Notices are sentences for whoever has set what does nothing.
	Notices []string
	// Warnings are about values that were accepted but may not be the intended ones.
	Warnings []string

	of       Program
	sections []Section
	used     []Setting // in the order of the table
}

// New makes the settings of a program, with their defaults.
func New(of Program) *Values {
	v := &Values{of: of}
	if of == Command {
		v.sections = v.tableOfCommands()
	} else {
		v.sections = v.table()
	}
	return v
}

// Use takes the settings of the program, or only those that are named, and adds their flags.
func (v *Values) Use(flags *pflag.FlagSet, variables ...string) {
	for _, section := range v.sections {
		for _, s := range section.Settings {
			if len(variables) == 0 && section.Of&v.of == 0 || len(variables) > 0 &&
				!slices.Contains(variables, s.Variable) {
				continue
			}
			for _, row := range s.split() {
				if v.used = append(v.used, row); row.Flag != "" {
					row.Help = s.Help // which says more about a secret's file
					row.addTo(flags, section, len(variables) == 0)
				}
			}
		}
	}
}

// Annotations of flags, for a command's help.
const (
	// SectionAnnotation holds the heading under which the flag is listed.
	SectionAnnotation = "section"
	// SiteAnnotation marks a flag that must be the same on all managers.
	SiteAnnotation = "site"
)

// addTo adds the flag. whole reports whether the command takes all settings of its program.
func (s Setting) addTo(flags *pflag.FlagSet, section Section, whole bool) {
	help, _, _ := strings.Cut(strings.TrimSuffix(s.Help.String(), "."), ". ")
	if s.Value.of != nil {
		help += ", read from this file"
	}
	s.Value.flag = "--" + s.Flag
	f := flags.VarPF(s.Value, s.Flag, "", fmt.Sprintf("%s (%s)", strings.ReplaceAll(help, "`", ""), s.Variable))
	if s.Value.form == "bool" {
		f.NoOptDefVal = "true"
	}
	f.Annotations = make(map[string][]string)
	if whole || section.Title == s3Title { // other sections would have one flag each
		f.Annotations[SectionAnnotation] = []string{section.Title.String()}
	}
	if s.Scope == Site {
		f.Annotations[SiteAnnotation] = []string{}
	}
}

const (
	// inFile is behind the names of variables that have a file with the secret instead of the secret, fileFlag behind
	// those of flags.
	inFile   = "_FILE"
	fileFlag = "-file"
)

// split gives a secret two rows: itself, and the file that has it.
func (s Setting) split() []Setting {
	if !s.Value.secret {
		return []Setting{s}
	}
	file := Setting{
		Variable: s.Variable + inFile,
		Scope:    s.Scope,
		Value:    fromFile(s.Value),
		Help:     msg.New("File that contains the value of %s.", s.Variable),
	}
	if strings.HasSuffix(s.Flag, fileFlag) {
		file.Flag, s.Flag = s.Flag, ""
	}
	return []Setting{s, file}
}

// Mistakes are all that is wrong with the settings.
type Mistakes []string

// Error has a line for each mistake.
func (m Mistakes) Error() string {
	if len(m) == 1 {
		return m[0]
	}
	return fmt.Sprintf("%d settings are invalid:\n  %s", len(m), strings.Join(m, "\n  "))
}

// Read reads the settings from the flags that were given, else from the environment, which has lines variable=value,
// and checks them. Its error is of type Mistakes.
func (v *Values) Read(environment []string) error {
	given := make(map[string]string, len(environment))
	for _, line := range environment {
		name, value, _ := strings.Cut(line, "=")
		given[name] = value
	}
	mistakes := v.checkNames(slices.Sorted(maps.Keys(given)))
	v.inheritPassphrase(given)
	var names, wrong []string
	for _, s := range v.used {
		names = append(names, s.Variable)
		if err := v.read(s, given); err != nil {
			mistakes, wrong = append(mistakes, err.Error()), append(wrong, s.Variable)
		}
	}
	for _, r := range rules {
		of := strings.Fields(r.of)
		if anyFits(of[:1], names) && !anyFits(of, wrong) {
			if err := r.check(v); err != nil {
				mistakes = append(mistakes, strings.Split(err.Error(), "\n")...)
			}
		}
	}
	if len(mistakes) > 0 {
		return mistakes
	}
	return nil
}

// Given are the settings that are not as by default, for a log. The values of secrets are left out.
func (v *Values) Given() (list []slog.Attr) {
	for _, s := range v.used {
		switch {
		case s.Value.source == "":
		case s.Value.secret:
			list = append(list, slog.String(s.Variable, "(secret)"))
		default:
			list = append(list, slog.String(s.Variable, withoutLogin(s.Value.String())))
		}
	}
	return list
}

// read reads one setting from its flag, its variable, or as it is by default.
func (v *Values) read(s Setting, given map[string]string) error {
	value := s.Value
	if text, ok := given[s.Variable]; ok && value.source == "" && (text != "" || value.empty) {
		value.text, value.source = text, s.Variable
	}
	if value.once && !v.first() {
		return nil
	}
	err := value.take()
	if secret := cmp.Or(value.of, value); secret.untypable && value.source != "" {
		v.Warnings = append(v.Warnings, value.source+notation.UntypableWarning)
	}
	return err
}

// rule is what several settings must fulfil together, and what follows from them.
type rule struct {
	// of are patterns of variables. The rule is for programs that have the first, and needs all to be readable.
	of string
	// check returns an error with a line for each mistake.
	check func(*Values) error
}
