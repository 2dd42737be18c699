package versionarchive

import (
	"archive/tar"
	"io"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// A link to a mount path can lead anywhere, so rootFS also notes up to maxNoted entries down to notedDepth.
	notedDepth     = 3
	maxNoted       = 20_000
	maxNotedName   = 512
	maxAccountFile = 1 << 20
	maxLinkHops    = 40
)

// rootFS is what a new layer must know about the layers below it. A layer replaces the owner and mode of each directory
// on the way to its files, and would hide a link there.
type rootFS struct {
	targets  []string
	entries  map[string]*tar.Header // directories and links, by absolute path
	accounts map[string]string      // the content of /etc/passwd and /etc/group
}

func newRootFS(targets []string) *rootFS {
	return &rootFS{targets, make(map[string]*tar.Header), make(map[string]string)}
}

// within reports whether a clean path is dir or below it.
func within(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// scan reads a layer up to its end marker. It leaves reporting a layer that is no tar file to Docker.
func (fs *rootFS) scan(layer io.Reader) {
	entries := tar.NewReader(layer)
	for h, err := entries.Next(); err == nil; h, err = entries.Next() {
		name := path.Clean("/" + h.Name)
		if name == "/etc/passwd" || name == "/etc/group" {
			content, _ := io.ReadAll(io.LimitReader(entries, maxAccountFile))
			fs.accounts[name] = string(content)
		}
		fs.note(name, h)
	}
}

func (fs *rootFS) note(name string, h *tar.Header) {
	if dir := path.Dir(name); path.Base(name) == opaqueMarker && fs.entries[dir] != nil {
		maps.DeleteFunc(fs.entries, func(other string, _ *tar.Header) bool { return strings.HasPrefix(other, dir+"/") })
	}
	if deleted, ok := strings.CutPrefix(path.Base(name), ".wh."); ok {
		name = path.Join(path.Dir(name), deleted)
	}
	delete(fs.entries, name)
	if h.Typeflag != tar.TypeDir && h.Typeflag != tar.TypeSymlink || len(name)+len(h.Linkname) > maxNotedName {
		return
	}
	if strings.Count(name, "/") <= notedDepth && len(fs.entries) < maxNoted ||
		slices.ContainsFunc(fs.targets, func(target string) bool { return within(target, name) }) {
		fs.entries[strings.Clone(name)] = &tar.Header{Typeflag: h.Typeflag, Linkname: strings.Clone(h.Linkname),
			Mode: h.Mode & 0o7777, Uid: h.Uid, Gid: h.Gid}
	}
}

// resolve follows the links in an absolute path.
func (fs *rootFS) resolve(name string) string {
	resolved, rest := "/", strings.Split(name, "/")
	for hops := 0; len(rest) > 0 && hops <= maxLinkHops; {
		next := path.Join(resolved, rest[0])
		rest = rest[1:]
		h := fs.entries[next]
		if h == nil || h.Typeflag != tar.TypeSymlink {
			resolved = next
			continue
		}
		if hops, rest = hops+1, append(strings.Split(h.Linkname, "/"), rest...); path.IsAbs(h.Linkname) {
			resolved = "/"
		}
	}
	if len(rest) > 0 || resolved == "/" {
		return path.Clean(name)
	}
	return resolved
}

// path returns entries for a directory and its parents, outermost first, that leave existing ones as they are.
func (fs *rootFS) path(dir string) (list []tar.Header) {
	for ; len(dir) > 1; dir = path.Dir(dir) {
		h := tar.Header{Typeflag: tar.TypeDir, Name: dir[1:] + "/", Mode: 0o755, ModTime: time.Unix(0, 0),
			Format: tar.FormatPAX}
		if old := fs.entries[dir]; old != nil && old.Typeflag == tar.TypeDir {
			h.Mode, h.Uid, h.Gid = old.Mode, old.Uid, old.Gid
		}
		list = append(list, h)
	}
	slices.Reverse(list)
	return list
}

// owner returns the IDs for a USER instruction, user[:group].
func (fs *rootFS) owner(user string) (uid, gid int) {
	name, group, _ := strings.Cut(user, ":")
	uid, gid = fs.account("/etc/passwd", name)
	if group != "" {
		gid, _ = fs.account("/etc/group", group)
	}
	return uid, gid
}

// account returns the ID of a user or group, and the number that follows it. A number needs no entry.
func (fs *rootFS) account(file, name string) (id, next int) {
	number := func(text string) int {
		n, _ := strconv.ParseUint(text, 10, 31)
		return int(n)
	}
	for line := range strings.Lines(fs.accounts[file]) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) > 3 && name != "" &&
			(fields[0] == name || fields[2] == name) {
			return number(fields[2]), number(fields[3])
		}
	}
	return number(name), 0
}
