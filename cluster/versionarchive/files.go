package versionarchive

import (
	"archive/tar"
	"io"
	"net/url"
	"path"
	"regexp"
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
)

// FileRoot is the directory that the image for small files serves. Below it, they have the paths of their URLs.
const FileRoot = "/srv/files"

const fileDir = "containers/file/serve"

var fileURL = regexp.MustCompile(`/` + fileDir + `/([0-9a-f-]{36})/([^/\s"'\\?#;&|<>]{1,765})`)

// fileTree returns the small files as a tar stream. Kiosc ignores the name in a URL, so each name that the settings use
// gets a link.
func (c *Content) fileTree(s *spec.Spec) Source {
	references := fileURL.FindAllStringSubmatch(s.Command+" "+s.Entrypoint+" "+string(s.Environment), -1)
	return func() io.ReadCloser {
		return oci.Pipe(func(w io.Writer) error {
			out := tar.NewWriter(w)
			add := func(kind byte, name string, h tar.Header) error {
				h.Typeflag, h.Name, h.Mode, h.ModTime = kind, name, 0o644, c.Metadata.Published
				if kind == tar.TypeDir {
					h.Mode = 0o755
				}
				return out.WriteHeader(&h)
			}
			dirs := []string{"containers", "containers/file", fileDir}
			for _, f := range c.Metadata.Files {
				dirs = append(dirs, path.Join(fileDir, f.ID))
			}
			for _, dir := range dirs {
				if err := add(tar.TypeDir, dir, tar.Header{}); err != nil {
					return err
				}
			}
			for i, f := range c.Metadata.Files {
				names := f.names(references)
				if err := add(tar.TypeReg, names[0], tar.Header{Size: f.Size}); err != nil {
					return err
				}
				content := c.Files[i]()
				_, err := io.Copy(out, f.blob().Verify(content))
				content.Close()
				for i := 1; i < len(names) && err == nil; i++ {
					err = add(tar.TypeLink, names[i], tar.Header{Linkname: names[0]})
				}
				if err != nil {
					return err
				}
			}
			return out.Close()
		})
	}
}

func (f *File) blob() oci.Blob { return oci.Blob{Digest: f.Digest, Size: f.Size} }

// names returns at least one path for the file.
func (f *File) names(references [][]string) (paths []string) {
	names := []string{f.Name}
	for _, r := range references {
		if name, err := url.PathUnescape(r[2]); err == nil && r[1] == f.ID {
			names = append(names, name)
		}
	}
	for _, name := range names {
		p := path.Join(fileDir, f.ID, name)
		if path.Base(p) == name && len(name) <= 255 && !slices.Contains(paths, p) {
			paths = append(paths, p)
		}
	}
	if len(paths) == 0 {
		paths = append(paths, path.Join(fileDir, f.ID, "file"))
	}
	return paths
}

// readFiles adds the small files to the spool, and verifies them.
func (a *Archive) readFiles(tree *Tree, spool Spool) error {
	err := tree.Walk(func(h *tar.Header, content io.Reader) (err error) {
		if h.Typeflag == tar.TypeReg && len(a.Files) < len(a.Metadata.Files) {
			var b oci.Blob
			b, err = spool.Add(content)
			if f := a.Metadata.Files[len(a.Files)]; err == nil && b != f.blob() {
				err = damaged(msg.New("the small file %s does not match its digest", Shown(f.Name)))
			}
			a.Files = append(a.Files, spool.Content(b))
		}
		return err
	})
	if err == nil && len(a.Files) < len(a.Metadata.Files) {
		return damaged(msg.New("the small file %s is missing", Shown(a.Metadata.Files[len(a.Files)].Name)))
	}
	return err
}
