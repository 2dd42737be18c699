package environment

import (
	"archive/tar"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/human"
)

// Limits of what a container reports.
const (
	// MaxFrozenFile and MaxFailureFile are in bytes.
	MaxFrozenFile  = 4 << 20
	MaxFailureFile = 64 << 10

	maxListedPackages = 10_000
	maxListedNotes    = 100
	maxListedSubjects = 100
	maxListedText     = 2 << 10 // bytes
	maxRDescription   = 64 << 10
)

var (
	pythonMetadata = regexp.MustCompile(
		`^(?:(?:.*/python([\d.]+)/)?(?:site|dist)-packages/)?([\w.]+)-([^/-]+)\.dist-info/METADATA$`)
	rDescriptionField = regexp.MustCompile(`(?m)^(Package|Version|Repository|Built): *(?:R )?([^\s;]+)`)
)

// Lister finds the packages in a tar stream of dependencies, which it does not trust.
type Lister struct {
	frozenFile []byte
	runnable   bool
	found      Frozen // in the metadata of Python and R packages
}

// Add inspects an entry, whose name is relative to spec.DependenciesPath. The result replaces content.
func (l *Lister) Add(h *tar.Header, content io.Reader) (io.Reader, error) {
	name := path.Clean(h.Name)
	var use func([]byte)
	switch base := path.Base(name); {
	case h.Typeflag != tar.TypeReg:
	case name == RunFile:
		l.runnable = h.Mode&0o111 != 0
	case name == FrozenFile && h.Size <= MaxFrozenFile:
		use = func(text []byte) { l.frozenFile = text }
	case base == "DESCRIPTION" && h.Size <= maxRDescription:
		use = func(text []byte) { l.addR(path.Base(path.Dir(name)), text) }
	case base == "METADATA":
		if m := pythonMetadata.FindStringSubmatch(name); m != nil {
			l.add(m[1], Package{Ecosystem: Python, Name: strings.ReplaceAll(m[2], "_", "-"), Version: m[3]})
		}
	}
	if use == nil {
		return content, nil
	}
	text, err := io.ReadAll(content)
	use(text)
	return bytes.NewReader(text), err
}

// addR skips the examples and templates that packages contain, which R has not built.
func (l *Lister) addR(dir string, description []byte) {
	fields := make(map[string]string)
	for _, m := range rDescriptionField.FindAllSubmatch(description, -1) {
		fields[string(m[1])] = string(m[2])
	}
	if fields["Package"] == dir && fields["Built"] != "" {
		l.add(fields["Built"], Package{Ecosystem: R, Name: dir, Version: fields["Version"], Source: fields["Repository"]})
	}
}

func (l *Lister) add(interpreter string, p Package) {
	if len(l.found.Packages) == 0 {
		l.found.Language, l.found.Version = p.Ecosystem, interpreter
	}
	if len(l.found.Packages) < maxListedPackages && p.valid() {
		l.found.Packages = append(l.found.Packages, p)
	}
}

// Built returns the list of the builder, or an error if the files are not a complete environment.
func (l *Lister) Built() (list Frozen, err error) {
	if l.frozenFile == nil || !l.runnable {
		return list, fmt.Errorf("the environment has no valid %s or %s", FrozenFile, RunFile)
	}
	if err = json.Unmarshal(l.frozenFile, &list); err == nil {
		err = list.check()
	}
	if err != nil {
		return Frozen{}, fmt.Errorf("reading %s: %.200s", FrozenFile, err)
	}
	return list, nil
}

// List returns the list of the builder, or else the packages that have metadata. ok is false if there are none.
func (l *Lister) List() (list Frozen, ok bool) {
	if list, err := l.Built(); err == nil {
		return list, true
	}
	list = l.found
	return list, len(list.Packages) > 0 && list.check() == nil
}

// ListArchive is Lister.List for a whole stream.
func ListArchive(stream io.Reader) (list Frozen, ok bool, err error) {
	var l Lister
	for archive := tar.NewReader(stream); err == nil; {
		var h *tar.Header
		if h, err = archive.Next(); err == nil {
			_, err = l.Add(h, archive)
		}
	}
	if !errors.Is(err, io.EOF) {
		return list, false, err
	}
	list, ok = l.List()
	return list, ok, nil
}

// check also sanitizes and sorts the list.
func (f *Frozen) check() error {
	human.SanitizeAll(f)
	switch {
	case f.Language != Python && f.Language != R || !shortLines(f.Version, f.Architecture):
		return errors.New("the interpreter is not valid")
	case len(f.Packages) > maxListedPackages ||
		slices.ContainsFunc(f.Packages, func(p Package) bool { return !p.valid() }):
		return errors.New("a package is not valid, or there are too many")
	}
	slices.SortStableFunc(f.Packages, func(a, b Package) int {
		return cmp.Or(cmp.Compare(a.Ecosystem, b.Ecosystem), cmp.Compare(a.Name, b.Name))
	})
	f.Notes = f.Notes[:min(len(f.Notes), maxListedNotes)]
	for i := range f.Notes {
		f.Notes[i].Subjects = limitSubjects(f.Notes[i].Subjects)
	}
	return nil
}

func (p *Package) valid() bool {
	return slices.Contains([]Ecosystem{Python, R, Conda}, p.Ecosystem) && p.Name != "" &&
		shortLines(p.Name, p.Version, p.Build, p.Source, p.SHA256)
}

func shortLines(texts ...string) bool {
	return !slices.ContainsFunc(texts, func(text string) bool {
		return len(text) > maxListedText || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' })
	})
}

func limitSubjects(subjects []string) []string {
	subjects = subjects[:min(len(subjects), maxListedSubjects)]
	for i := range subjects {
		subjects[i] = human.Truncate(subjects[i], maxListedText)
	}
	return subjects
}

// Mask hides secrets in the texts that can have a URL or a tool's output.
func (f *Frozen) Mask(mask *strings.Replacer) {
	for i := range f.Packages {
		f.Packages[i].Source = mask.Replace(f.Packages[i].Source)
	}
	for _, n := range f.Notes {
		maskAll(mask, n.Subjects)
	}
}

func maskAll(mask *strings.Replacer, texts []string) {
	for i := range texts {
		texts[i] = mask.Replace(texts[i])
	}
}

// ReadFailure decodes, masks and limits the content of FailureFile. ok is false if it explains nothing.
func ReadFailure(text string, mask *strings.Replacer) (f Failure, ok bool) {
	if len(text) > MaxFailureFile || json.Unmarshal([]byte(text), &f) != nil {
		return f, false
	}
	maskAll(mask, f.Subjects)
	f.Subjects, f.Detail = limitSubjects(f.Subjects), human.Truncate(mask.Replace(f.Detail), maxListedText)
	return f, f.Text() != ""
}
