package derive

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/msg"
	"kiosc/cluster/textfile"
)

// Limits of what one plan reads.
const (
	maxDeclaration = 1 << 20   // a dependency file that people write
	maxLock        = 16 << 20  // a lock file, a manifest or a notebook
	maxYAML        = 128 << 10 // the decoder compares all pairs of keys
	maxScript      = 2 << 20
	maxArchives    = 32 << 20 // all package archives together
	maxReadBytes   = 64 << 20 // of dependency files, and again of code
	maxReadFiles   = 2000
)

// folder finds and reads the files of a bundle.
type folder struct {
	index bundle.Index
	read  func(bundle.File) ([]byte, error)
	// folded has the paths by their lower-case form, and named by that of their last element.
	folded map[string]string
	named  map[string][]string
	// texts and codes have the dependency files and the code that have been read.
	texts map[string]string
	codes map[string]code
	// Large code must not keep a dependency file from being read, so each has its own budget.
	declarationsRead, codeRead budget
	archiveSum                 int64
}

// budget counts what has been read.
type budget struct {
	bytes int64
	files int
}

func newFolder(index bundle.Index, read func(bundle.File) ([]byte, error)) folder {
	f := folder{index: index, read: read, folded: map[string]string{}, named: map[string][]string{},
		texts: map[string]string{}, codes: map[string]code{}}
	for _, file := range index {
		if !file.Dir {
			lower := strings.ToLower(file.Path)
			f.folded[lower] = file.Path
			f.named[path.Base(lower)] = append(f.named[path.Base(lower)], file.Path)
		}
	}
	return f
}

func (f *folder) exists(name string) bool {
	_, ok := f.index.FindContent(name)
	return ok
}

func (f *folder) isDir(name string) bool {
	file, _ := f.index.Find(name)
	return file.Dir || name == "."
}

// find returns the path of a file in a directory, or "". It ignores case, as Windows and macOS do.
func (f *folder) find(dir, name string) string {
	name = path.Join(dir, name)
	for _, candidate := range []string{name, f.folded[strings.ToLower(name)]} {
		if candidate != "" && f.exists(candidate) {
			return candidate
		}
	}
	return ""
}

// findAbove returns the nearest file with a name in a directory or above it, or "".
func (f *folder) findAbove(dir, name string) string {
	for _, dir := range upward(dir) {
		if file := f.find(dir, name); file != "" {
			return file
		}
	}
	return ""
}

// below returns the files in a directory and its subdirectories, without tests and installed packages.
func (f *folder) below(dir string, extensions ...string) (files []string) {
	prefix := strings.TrimPrefix(dir+"/", "./")
	start, _ := slices.BinarySearchFunc(f.index, prefix, func(file bundle.File, prefix string) int {
		return strings.Compare(file.Path, prefix)
	})
	for _, file := range f.index[start:] {
		rest, ok := strings.CutPrefix(file.Path, prefix)
		if !ok {
			break
		}
		if !file.Dir && slices.Contains(extensions, extension(rest)) && !auxiliary(rest) {
			files = append(files, file.Path)
		}
	}
	return files
}

var auxiliaryDirs = set("test tests testthat renv packrat rsconnect node_modules site-packages venv data-raw vignettes")

// auxiliary reports whether a file is in a directory whose code an app does not run.
func auxiliary(file string) bool {
	return slices.ContainsFunc(strings.Split(path.Dir(file), "/"), func(dir string) bool {
		return auxiliaryDirs[dir] || len(dir) > 1 && dir[0] == '.'
	})
}

// upward returns a directory and those above it.
func upward(dir string) []string {
	dirs := []string{dir}
	for parent := path.Dir(dir); parent != dir; dir, parent = parent, path.Dir(parent) {
		dirs = append(dirs, parent)
	}
	return dirs
}

// relative resolves a path that a file in dir names. The result is in no index if it leaves the folder.
func relative(dir, name string) string {
	if name = strings.ReplaceAll(name, `\`, "/"); path.IsAbs(name) {
		return name
	}
	return path.Join(dir, name)
}

// content returns a file's bytes. ok is false if the file is beyond a limit, or after an error.
func (p *planner) content(name string, limit int64, used *budget) (raw []byte, ok bool) {
	file, found := p.index.FindContent(name)
	if p.err != nil || !found || file.Size > limit || used.bytes+file.Size > maxReadBytes ||
		used.files >= maxReadFiles {
		return nil, false
	}
	used.bytes, used.files = used.bytes+file.Size, used.files+1
	raw, err := p.read(file)
	if err != nil {
		p.err = fmt.Errorf("read %s: %w", name, err)
	}
	return raw, err == nil
}

// pasted replaces the invisible characters that come with text from web pages and concatenated files.
var pasted = strings.NewReplacer("\u00a0", " ", "\u202f", " ", "\u200b", "", "\ufeff", "")

// decode does not guess a legacy encoding: all that a plan takes from a file is ASCII, and is validated.
func decode(raw []byte) (string, error) {
	text, err := textfile.Decode(raw)
	return pasted.Replace(strings.ToValidUTF8(string(text), "\ufffd")), err
}

// text returns the content of a dependency file.
func (p *planner) text(file string, limit int64) string {
	if text, ok := p.texts[file]; ok {
		return text
	}
	raw, ok := p.content(file, limit, &p.declarationsRead)
	if !ok {
		p.fail(position{file: file}, msg.New("The file is larger than %s, or the folder has too many dependency "+
			"files. Reduce them, or list the file in .kioscignore.", msg.Bytes(limit)))
	}
	text, err := decode(raw)
	if err != nil || strings.ContainsRune(text, 0) {
		p.fail(position{file: file}, "The file is damaged or is not text. Save it as UTF-8.")
		return ""
	}
	p.texts[file] = text
	return text
}

// archive adds a package's archive to the plan.
func (p *planner) archive(at position, file string) {
	if _, ok := p.plan.Files[file]; ok {
		return
	}
	if !archivePath.MatchString(file) {
		p.fail(at, "The path of the package archive has special characters. Use only letters, digits and . _ + -")
		return
	}
	raw, ok := p.content(file, maxArchives-p.archiveSum, &p.declarationsRead)
	if !ok {
		p.fail(at, msg.New("The package archives in the folder are larger than %s. Put them in a package repository.",
			msg.Bytes(int64(maxArchives))))
		return
	}
	if p.plan.Files == nil {
		p.plan.Files = map[string][]byte{}
	}
	p.plan.Files[file], p.archiveSum = raw, p.archiveSum+int64(len(raw))
}

// failSyntax does not pass on a parser's message, which can quote credentials.
func (p *planner) failSyntax(at position, format string) {
	p.fail(at, msg.New("The %s is invalid, or a value has the wrong type. Correct it, or generate the file again.",
		format))
}

func (p *planner) decodeJSON(file string, into any) bool {
	text := p.text(file, maxLock)
	if err := json.Unmarshal([]byte(text), into); err != nil {
		at := position{file: file}
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			at.line = 1 + strings.Count(text[:min(int(syntax.Offset), len(text))], "\n")
		}
		p.failSyntax(at, "JSON")
	}
	return p.err == nil
}

func set(words string) map[string]bool {
	members := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		members[word] = true
	}
	return members
}

// table parses words such as "key=a,b".
func table(words string) map[string][]string {
	rows := map[string][]string{}
	for word := range strings.FieldsSeq(words) {
		key, values, _ := strings.Cut(word, "=")
		rows[key] = strings.Split(values, ",")
	}
	return rows
}
