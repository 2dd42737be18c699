package bundle

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

// Entry is a file, folder or link before the skip rules are applied.
type Entry struct {
	// ID is for the caller, who cannot recognize an entry by its normalized name.
	ID   int
	Name string
	Mode fs.FileMode
	Size int64
	// Open returns the content, or the target of a link.
	Open func() (io.ReadCloser, error)

	guessed bool // the encoding of the name
}

// Skip is a file or folder that is not deployed. The path of a folder ends with a slash.
type Skip struct {
	Path   string
	Reason msg.Text
}

// Folder is what a deployment takes from a directory or an archive.
type Folder struct {
	Index   Index
	Skipped []Skip
	// Config is the text of kiosc.yaml in UTF-8, if there is one.
	Config string
	// Warning is about guessed encodings. The caller must show it.
	Warning msg.Text

	entries map[string]Entry
}

// Open returns the content of a file in the index. Its name on disk may be in another Unicode form.
func (f Folder) Open(name string) (io.ReadCloser, error) {
	e, ok := f.entries[name]
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return e.Open()
}

// Scan reads a directory, without following links or entering skipped folders.
func Scan(fsys fs.FS) (Folder, error) { return ScanNamed(fsys, "") }

// ScanNamed is Scan for a directory whose name is known. It also rejects patterns that start with that name by mistake.
func ScanNamed(fsys fs.FS, folder string) (Folder, error) {
	filter, err := filterOf(fsys)
	if err != nil {
		return Folder{}, err
	}
	filter.folder = folder
	var entries []Entry
	var skipped []Skip
	err = fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return ErrUnreadable(name, err)
		}
		has := func(marker string) bool { _, err := fs.Lstat(fsys, path.Join(name, marker)); return err == nil }
		isEnvironment := d.IsDir() && slices.ContainsFunc(environmentMarkers, has)
		junction := IsJunction(d.Type(), func() (fs.FileInfo, error) { return fs.Stat(fsys, name) })
		dir := d.IsDir() || junction
		why, err := filter.visit(visited{name: norm.NFC.String(name), dir: dir, environment: isEnvironment})
		if err != nil {
			return err
		} else if why != "" {
			if skipped = append(skipped, skipOf(name, dir, why)); d.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if !fs.ValidPath(name) { // such a folder cannot be opened
			return CheckPath(name)
		}
		if junction {
			return fmt.Errorf("%s is a junction; replace it with a copy, or list it in %s", name, IgnoreFile)
		}
		info, err := d.Info()
		if err != nil {
			return ErrUnreadable(name, err)
		}
		mode := PlainMode(info.Mode())
		if runtime.GOOS != "windows" { // the permissions are real, so IsExecutable must not guess
			mode = mode&^0o077 | 0o600
		}
		if isControlFile(name) {
			mode = followedMode(fsys, name)
		}
		if entries = append(entries, entryOf(fsys, name, mode, info.Size())); len(entries) > MaxFiles+len(ConfigFiles) {
			return ErrTooManyFiles
		}
		return nil
	})
	if err == nil {
		err = filter.finish()
	}
	if err != nil {
		return Folder{}, err
	}
	return Collect(entries, skipped, Digest)
}

func filterOf(fsys fs.FS) (*Filter, error) {
	var ignore []byte
	_, err := fs.Lstat(fsys, IgnoreFile) // a broken link is not a missing file
	if err == nil {
		ignore, err = readControlFile(entryOf(fsys, IgnoreFile, followedMode(fsys, IgnoreFile), 0))
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return nil, err
	}
	filter, err := NewFilter(ignore)
	if err != nil {
		return nil, err
	}
	for _, name := range ConfigFiles {
		for range maxLinkHops {
			target, err := fs.ReadLink(fsys, name)
			if err != nil { // it is no link
				break
			}
			name = path.Join(path.Dir(name), filepath.ToSlash(target))
			filter.configTarget = norm.NFC.String(name)
		}
	}
	return filter, nil
}

// followedMode returns the type of a control file, which may be a link.
func followedMode(fsys fs.FS, name string) fs.FileMode {
	info, err := fs.Stat(fsys, name)
	if err != nil {
		return fs.ModeIrregular
	}
	return PlainMode(info.Mode()).Type()
}

func entryOf(fsys fs.FS, name string, mode fs.FileMode, size int64) Entry {
	return Entry{Name: norm.NFC.String(name), Mode: mode, Size: size, Open: func() (io.ReadCloser, error) {
		if mode&fs.ModeSymlink == 0 {
			return OpenLocal(fsys.Open, name)
		}
		target, err := fs.ReadLink(fsys, name)
		return io.NopCloser(strings.NewReader(filepath.ToSlash(target))), err
	}}
}

// Digest reads r to its end.
func Digest(r io.Reader) (oci.Blob, error) {
	sum := sha256.New()
	n, err := io.Copy(sum, r)
	return oci.Blob{Digest: fmt.Sprintf("sha256:%x", sum.Sum(nil)), Size: n}, err
}

func skipOf(name string, dir bool, why msg.Text) Skip {
	if dir {
		name += "/"
	}
	return Skip{name, why}
}

func sortSkips(skipped []Skip) {
	slices.SortFunc(skipped, func(a, b Skip) int { return cmp.Compare(a.Path, b.Path) })
}

// Collect makes a Folder of the result of Select. It passes the content of each file to add, after it has checked the
// declared sizes.
func Collect(entries []Entry, skipped []Skip, add func(io.Reader) (oci.Blob, error)) (folder Folder, err error) {
	folder = Folder{Skipped: skipped, entries: make(map[string]Entry)}
	if err := CheckSizes(entries); err != nil {
		return folder, err
	}
	var files []File
	for _, e := range entries {
		f := File{Path: e.Name, Dir: e.Mode.IsDir()}
		switch {
		case isControlFile(e.Name):
			err = folder.readConfig(e)
		case !f.Dir && !e.Mode.IsRegular() && e.Mode&fs.ModeSymlink == 0:
			folder.Skipped = append(folder.Skipped, Skip{e.Name, Special})
		default:
			err = f.read(e, add)
			files, folder.entries[e.Name] = append(files, f), e
		}
		if err != nil {
			return folder, err
		}
	}
	sortSkips(folder.Skipped)
	folder.Warning = msg.Join(" ", folder.Warning, nameWarning(entries))
	folder.Index, err = NewIndex(files)
	return folder, err
}

// CheckSizes rejects entries whose paths or declared sizes exceed the limits.
func CheckSizes(entries []Entry) error {
	size := int64(0)
	for _, e := range entries {
		if err := CheckPath(e.Name); err != nil {
			return err
		}
		if !e.Mode.IsRegular() {
			continue
		}
		if size += e.Size; e.Size < 0 || e.Size > MaxSize || size > MaxSize {
			return ErrLargest(entries)
		}
	}
	return nil
}

// ErrLargest is ErrTooLarge with the file to start with.
func ErrLargest(entries []Entry) error {
	largest := slices.MaxFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Size, b.Size) })
	if largest.Size <= 0 || CheckPath(largest.Name) != nil {
		return ErrTooLarge
	}
	return msg.Error(msg.New("the code can have up to %s, and the largest file, %s, has %s; list large data in "+
		".kioscignore, and put it in a volume or a data mount", msg.Bytes(int64(MaxSize)), largest.Name,
		msg.Bytes(largest.Size)))
}

func (f *Folder) readConfig(e Entry) error {
	if e.Name == IgnoreFile {
		return nil
	}
	if f.Config != "" {
		return msg.Error("the folder has both kiosc.yaml and kiosc.yml; remove one")
	}
	raw, err := readControlFile(e)
	if err != nil {
		return err
	}
	f.Config, f.Warning, err = ConfigText(raw)
	return err
}

func (f *File) read(e Entry, add func(io.Reader) (oci.Blob, error)) error {
	if f.Dir {
		return nil
	}
	if !e.Mode.IsRegular() {
		target, err := readEntry(e, MaxPath+1)
		f.Link = norm.NFC.String(string(target))
		return err
	}
	r, err := e.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	var start magic
	content, err := add(io.TeeReader(io.LimitReader(r, e.Size+1), &start))
	if err == nil && content.Size != e.Size {
		err = msg.Error(msg.New("the file %s changed while it was being read; wait until it is saved or synced, then "+
			"try again", e.Name))
	}
	f.Digest, f.Size, f.Executable = content.Digest, content.Size, IsExecutable(e.Mode, start)
	return err
}
