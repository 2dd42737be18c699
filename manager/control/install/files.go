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
	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

const (
	maxLinks      = 20_000
	maxLinkTarget = 4096 // bytes
	// maxPadding is what may follow the end marker of an archive, in bytes.
	maxPadding = 1 << 20
	bufferSize = 256 << 10
)

// normalizer converts an archive of spec.DependenciesPath to the stream of a bundle, which other hosts extract.
// Every user can read its files, none is privileged, and no entry leads through a symbolic link. Links may point
// anywhere, because they are resolved only in the app's container. A file with a mirror's login in a URL is rejected,
// because the bundle can be exported.
type normalizer struct {
	logins []string
	// boundary is optional, and called between the entries with the name and the size of the next one.
	boundary func(name string, size int64) error

	files    int
	packages environment.Lister
}

func (n *normalizer) buffered(to io.Writer, from io.Reader) error {
	buffer := bufio.NewWriterSize(to, bufferSize)
	if err := n.run(buffer, from); err != nil {
		return err
	}
	return buffer.Flush()
}

func (n *normalizer) run(to io.Writer, from io.Reader) error {
	from = bufio.NewReaderSize(from, bufferSize)
	in, out, links := tar.NewReader(from), tar.NewWriter(to), make(symlinks)
	chunk := make([]byte, bufferSize)
	root, err := in.Next()
	if err != nil {
		return err
	}
	if root.Typeflag != tar.TypeDir || "/"+path.Clean(root.Name) != spec.DependenciesPath {
		return msg.Error(msg.New("%s is no longer a directory", spec.DependenciesPath))
	}
	for entries := 1; ; entries++ {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, io.LimitReader(from, maxPadding))
			return errors.Join(err, out.Close())
		}
		if err == nil && (entries > MaxEntries || len(links) > maxLinks) {
			err = msg.Error(msg.New("the result has more than %d files and folders, or %d links", MaxEntries, maxLinks))
		}
		if err == nil {
			h, err = links.clean(h)
		}
		if err == nil && h != nil {
			err = n.copy(out, h, in, chunk)
		}
		if err != nil {
			return err
		}
	}
}

func (n *normalizer) copy(out *tar.Writer, h *tar.Header, content io.Reader, chunk []byte) (err error) {
	if n.boundary != nil {
		err = n.boundary(h.Name, h.Size)
	}
	if err == nil {
		err = out.WriteHeader(h)
	}
	if err != nil || h.Typeflag != tar.TypeReg {
		return err
	}
	n.files++
	if content, err = n.packages.Add(h, content); err == nil {
		_, err = io.CopyBuffer(&loginGuard{to: out, name: h.Name, logins: n.logins}, content, chunk)
	}
	if err != nil {
		return err
	}
	return out.Flush()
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
