// Package bundle defines the format of uploaded code: an index of files, and the parts that hold their content.
//
// The parts are uncompressed tar entries without an end marker, so their concatenation is one tar stream. The digest of
// the index identifies the bundle. It depends only on names, content and the executable bit.
//
// Invariants:
//   - In a valid index, no path or link leads outside the bundle, and no entry lies below a file or a link.
//   - The same index always has the same parts, in every release.
package bundle

import (
	"cmp"
	"encoding/json"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

// Limits of a bundle of code.
const (
	MaxFiles = 20_000 // including directories and links
	MaxSize  = 2 << 30
	MaxPath  = 512 // bytes
	MaxIndex = 8 << 20

	maxName     = 255 // bytes; Linux allows no more
	maxLinkHops = 40
	// maxSteps is how many names Resolve looks up: a few more than the deepest path has.
	maxSteps = MaxPath/2 + maxLinkHops
)

// File is a regular file, a directory or a symbolic link.
type File struct {
	// Path is relative, with slashes.
	Path string `json:"path"`
	Size int64  `json:"size,omitempty"`
	// Digest is set only for a regular file, as sha256:HEX.
	Digest     string `json:"digest,omitempty"`
	Executable bool   `json:"executable,omitempty"`
	Link       string `json:"link,omitempty"`
	Dir        bool   `json:"dir,omitempty"`
}

// Regular reports whether the file has content.
func (f File) Regular() bool { return !f.Dir && f.Link == "" }

// Index lists the entries of a bundle, sorted by path. It includes every parent directory.
type Index []File

// Errors for input beyond the limits.
var (
	ErrTooManyFiles = msg.Error(msg.New("the code can have up to %d files and folders; list the others in .kioscignore",
		MaxFiles))
	ErrTooLarge = msg.Error(msg.New("the code can have up to %s; put large data in a volume or a data mount",
		msg.Bytes(int64(MaxSize))))
	ErrEmpty = msg.Error("there are no files to deploy")
)

// NewIndex sorts and validates files, and adds their parent directories.
func NewIndex(files []File) (Index, error) {
	if len(files) > MaxFiles {
		return nil, ErrTooManyFiles
	}
	byPath := make(map[string]File, len(files))
	for _, f := range files {
		if err := f.validate(); err != nil {
			return nil, err
		}
		if other, twice := byPath[f.Path]; twice && !(f.Dir && other.Dir) {
			return nil, msg.Error(msg.New("the file %s is listed twice", f.Path))
		}
		byPath[f.Path] = f
	}
	for _, f := range files {
		for dir := path.Dir(f.Path); dir != "."; dir = path.Dir(dir) {
			if parent, ok := byPath[dir]; ok && !parent.Dir {
				return nil, msg.Error(msg.New("%s lies below %s, which is not a folder", f.Path, dir))
			}
			if byPath[dir] = (File{Path: dir, Dir: true}); len(byPath) > MaxFiles {
				return nil, ErrTooManyFiles
			}
		}
	}
	index := make(Index, 0, len(byPath))
	for _, f := range byPath {
		index = append(index, f)
	}
	slices.SortFunc(index, func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
	return index, index.validate()
}

// CheckPath rejects a path that cannot be in a bundle.
func CheckPath(name string) error {
	tooLong := func(part string) bool { return len(part) > maxName }
	switch {
	case len(name) > MaxPath || slices.ContainsFunc(strings.Split(name, "/"), tooLong):
		return msg.Error(msg.New("the path %s is too long", human.Truncate(name, 60)+"…"))
	case !utf8.ValidString(name):
		return msg.Error(msg.New("the name %s is not in UTF-8; rename the file, or convert the names with convmv",
			strings.ToValidUTF8(name, "?")))
	case !fs.ValidPath(name) || name == ".":
		return errOutside(name)
	case strings.ContainsFunc(name, unicode.IsControl):
		return msg.Error(msg.New("the path %s contains a control character", name))
	case strings.HasPrefix(path.Base(name), ".wh."): // image layers and Docker read it as a deletion
		return msg.Error(msg.New("the name of %s is reserved by Docker; rename the file", name))
	}
	return nil
}

func errOutside(name string) error {
	return msg.Error(msg.New("the path %s is not a relative path within the folder, in UTF-8", name))
}

func (f File) validate() error {
	if err := CheckPath(f.Path); err != nil {
		return err
	}
	switch {
	case f.Size > MaxSize:
		return ErrTooLarge
	case f.Regular() && !(oci.Blob{Digest: f.Digest, Size: f.Size}).Valid():
		return msg.Error(msg.New("the file %s needs a size and a SHA-256 digest", f.Path))
	case !f.Regular() && (f.Size != 0 || f.Digest != "" || f.Executable || f.Dir && f.Link != ""):
		return msg.Error(msg.New("%s must be either a file, a folder or a link", f.Path))
	}
	return nil
}

func (x Index) validate() error {
	for _, f := range x {
		if f.Link == "" {
			continue
		}
		_, inside := x.Resolve(f.Path)
		if !inside || strings.ContainsFunc(f.Link, unicode.IsControl) ||
			strings.ToValidUTF8(f.Link, "") != f.Link {
			return msg.Error(msg.New("the link %s points outside the folder, or to itself; replace it with a copy",
				f.Path))
		}
	}
	switch files, size := x.Count(); {
	case files == 0:
		return ErrEmpty
	case size > MaxSize:
		return ErrTooLarge
	case len(x.Encode()) > MaxIndex:
		return msg.Error("the paths in the code are too long in total; list some folders in .kioscignore")
	}
	return nil
}

// Resolve follows the links in a path as the kernel would. The result need not exist. A path that takes too
// many steps counts as outside.
func (x Index) Resolve(name string) (resolved string, inside bool) {
	resolved, rest := ".", strings.Split(name, "/")
	for hops, steps := 0, 0; len(rest) > 0; steps++ {
		next := path.Join(resolved, rest[0])
		rest = rest[1:]
		f, _ := x.Find(next)
		switch {
		case next == ".." || path.IsAbs(f.Link) || hops > maxLinkHops:
			return "", false
		case steps > maxSteps || len(f.Link) > MaxPath || len(next) > 2*MaxPath:
			return "", false
		case f.Link != "":
			hops, rest = hops+1, append(strings.Split(f.Link, "/"), rest...)
		default:
			resolved = next
		}
	}
	return resolved, true
}

// Find returns the entry with a path.
func (x Index) Find(name string) (File, bool) {
	at, ok := slices.BinarySearchFunc(x, name, func(f File, name string) int { return cmp.Compare(f.Path, name) })
	if !ok {
		return File{}, false
	}
	return x[at], true
}

// FindContent returns the regular file that a path leads to.
func (x Index) FindContent(name string) (File, bool) {
	resolved, _ := x.Resolve(name)
	f, ok := x.Find(resolved)
	return f, ok && f.Regular()
}

// Count returns the number and the total size of the regular files.
func (x Index) Count() (files int, size int64) {
	for _, f := range x {
		if f.Regular() {
			files, size = files+1, size+f.Size
		}
	}
	return files, size
}

// Encode returns the stored form.
func (x Index) Encode() []byte {
	content, _ := json.Marshal(x) // it has only strings, numbers and booleans
	return content
}

// ParseIndex reads and validates a JSON array of files from an untrusted source.
func ParseIndex(r io.Reader) (Index, error) {
	d := json.NewDecoder(io.LimitReader(r, 2*MaxIndex))
	var files []File
	start, err := d.Token()
	for err == nil && start == json.Delim('[') && d.More() {
		if files = append(files, File{}); len(files) > MaxFiles {
			return nil, ErrTooManyFiles
		}
		err = d.Decode(&files[len(files)-1])
	}
	if end, _ := d.Token(); err != nil || end != json.Delim(']') {
		return nil, msg.Error("the index is not a JSON array of files, or is too large")
	}
	return NewIndex(files)
}

// Blob returns the digest that identifies the bundle.
func (x Index) Blob() oci.Blob { return oci.BlobOf(x.Encode()) }

// Change is a difference between two bundles.
type Change struct {
	Path string
	// Before and After are nil if the file does not exist.
	Before, After *File
}

// Changes lists the files and links that differ from an earlier index, by path.
func (x Index) Changes(before Index) (changes []Change) {
	for _, f := range x {
		switch old, ok := before.Find(f.Path); {
		case f.Dir:
		case !ok || old.Dir:
			changes = append(changes, Change{f.Path, nil, &f})
		case old != f:
			changes = append(changes, Change{f.Path, &old, &f})
		}
	}
	for _, old := range before {
		if f, ok := x.Find(old.Path); !old.Dir && (!ok || f.Dir) {
			changes = append(changes, Change{old.Path, &old, nil})
		}
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.Path, b.Path) })
	return changes
}
