package versionarchive

import (
	"bytes"
	_ "embed"
	"fmt"
	"path"
	"regexp"
	"strings"
	"text/template"
	"time"
	"unicode"

	"kiosc/cluster/environment"
	"kiosc/cluster/spec"
)

//go:embed readme.tmpl
var readmeText string

var readmeTemplate = template.Must(template.New("").Funcs(template.FuncMap{"sh": quoted, "text": escaped}).
	Parse(readmeText))

// readme is in English on every site, because it is written for the readers of a data repository.
func readme(m *Metadata, s *spec.Spec, p Process, packages *environment.Frozen) []byte {
	scheme := "http"
	if s.Protocol == spec.HTTPS {
		scheme = "https"
	}
	var omitted []string
	for _, text := range Omissions(s) {
		omitted = append(omitted, text.String())
	}
	var out bytes.Buffer
	_ = readmeTemplate.Execute(&out, map[string]any{ // it writes to memory, and a test covers each branch
		"M":          m,
		"Spec":       s,
		"Date":       m.Published.UTC().Format(time.DateOnly),
		"Name":       m.name(),
		"Image":      m.imageName(),
		"FileServer": m.fileServerName(),
		"FileRoot":   FileRoot,
		"Options":    runOptions(m, s),
		"URL":        scheme + "://localhost:8080/" + strings.TrimPrefix(s.Path, "/"),
		"Omitted":    omitted,
		"Command":    p.Command,
		"Packages":   packages,
	})
	return out.Bytes()
}

func runOptions(m *Metadata, s *spec.Spec) (options []string) {
	add := func(format string, values ...any) { options = append(options, fmt.Sprintf(format, values...)) }
	add("--publish 127.0.0.1:8080:%d", s.Port)
	if len(m.Files) > 0 {
		add("--network %s", m.name())
	}
	if s.Init {
		add("--init")
	}
	if s.SharedMemory > 0 {
		add("--shm-size %d", s.SharedMemory)
	}
	if s.GPUs == spec.AllGPUs {
		add("--gpus all")
	} else if s.GPUs > 0 {
		add("--gpus %d", s.GPUs)
	}
	for _, name := range s.SecretKeys {
		add("--env %s", quoted(name))
	}
	for _, d := range s.DataMounts {
		add(`--volume "$PWD"/%s`, quoted(path.Join(d.Mount, d.Folder)+":"+d.Path+":ro"))
	}
	return options
}

// oneLine keeps text from ending a code block, or from controlling a terminal.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text)
}

var plainWord = regexp.MustCompile(`^[\w./:@-]+$`)

// quoted returns one word for a POSIX shell.
func quoted(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(oneLine(word), "'", `'\''`) + "'"
}

var markup = regexp.MustCompile("[\\\\`*<>\\[\\]]")

// escaped returns text for a line of Markdown.
func escaped(text string) string { return markup.ReplaceAllString(oneLine(text), `\$0`) }
