package install

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

const (
	maxLinks      = 20_000
	maxLinkTarget = 4096 // bytes
	// maxPadding is what may follow the end marker of an archive, in bytes.
	maxPadding = 1 << 20
)

// normalize converts Docker's archive of spec.DependenciesPath to the stream of a bundle, which other hosts extract.
// Every user can read its files, none is privileged, and no entry leads through a symbolic link. Links may point
// anywhere, because they are resolved only in the app's container. A file with a mirror's login in a URL is rejected,
// because the bundle can be exported.
func normalize(to io.Writer, from io.Reader, logins []string) (files int, err error) {
	buffer := bufio.NewWriterSize(to, 256<<10)
	in, out, links := tar.NewReader(from), tar.NewWriter(buffer), make(symlinks)
	chunk := make([]byte, 64<<10)
	root, err := in.Next()
	if err != nil {
		return 0, err
	}
	if root.Typeflag != tar.TypeDir || "/"+path.Clean(root.Name) != spec.DependenciesPath {
		return 0, msg.Error(msg.New("%s is no longer a directory", spec.DependenciesPath))
	}
	for entries := 1; ; entries++ {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, io.LimitReader(from, maxPadding))
			return files, errors.Join(err, out.Close(), buffer.Flush())
		}
		if err == nil && (entries > MaxEntries || len(links) > maxLinks) {
			err = msg.Error(msg.New("the result has more than %d files and folders, or %d links", MaxEntries, maxLinks))
		}
		if err == nil {
			h, err = links.clean(h)
		}
		if err == nil && h != nil {
			if err = out.WriteHeader(h); err == nil && h.Typeflag == tar.TypeReg {
				files++
				_, err = io.CopyBuffer(&loginGuard{to: out, name: h.Name, logins: logins}, in, chunk)
			}
		}
		if err != nil {
			return files, err
		}
	}
}

// loginGuard fails a file that contains a URL with one of the logins.
type loginGuard struct {
	to     io.Writer
	name   string
	logins []string
	window []byte // the end of the content so far
}

func (g *loginGuard) Write(p []byte) (int, error) {
	if len(g.logins) == 0 {
		return g.to.Write(p)
	}
	g.window = append(g.window, p...)
	var keep int
	for _, login := range g.logins {
		url := []byte("://" + login + "@")
		if bytes.Contains(g.window, url) {
			return 0, msg.Error(msg.New("the file %s contains the password of the package mirror; make the install "+
				"command remove it", g.name))
		}
		keep = max(keep, len(url))
	}
	g.window = slices.Delete(g.window, 0, max(0, len(g.window)-keep))
	return g.to.Write(p)
}

// symlinks is the set of the symbolic links so far.
type symlinks map[string]bool

// clean returns nil for a device or a pipe.
func (links symlinks) clean(h *tar.Header) (*tar.Header, error) {
	name, err := links.relative(h.Name)
	out := &tar.Header{Typeflag: h.Typeflag, Name: name, Mode: 0o644, ModTime: h.ModTime, Format: tar.FormatPAX}
	if h.Mode&0o111 != 0 || h.Typeflag == tar.TypeDir {
		out.Mode = 0o755
	}
	switch {
	case err != nil:
	case h.Typeflag == tar.TypeReg:
		out.Size = h.Size
	case h.Typeflag == tar.TypeDir:
		out.Name += "/"
	case h.Typeflag == tar.TypeLink:
		out.Linkname, err = links.relative(h.Linkname)
	case h.Typeflag == tar.TypeSymlink && len(h.Linkname) <= maxLinkTarget:
		out.Linkname, out.Mode, links[name] = h.Linkname, 0o777, true
	default:
		return nil, nil
	}
	return out, err
}

func (links symlinks) relative(name string) (string, error) {
	relative, inside := strings.CutPrefix(strings.TrimSuffix(name, "/"), spec.DependenciesPath[1:]+"/")
	if err := bundle.CheckPath(relative); err != nil {
		return "", err
	}
	for p := relative; inside && p != "."; p = path.Dir(p) {
		inside = !links[p]
	}
	if !inside {
		return "", msg.Error(msg.New("the path %s leads outside %s", name, spec.DependenciesPath))
	}
	return relative, nil
}
