package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
	"kiosc/manager/client"
)

// codeSource is the folder, zip file or single file to deploy.
type codeSource struct {
	bundle.Folder
	// name is the default title.
	name  string
	files []client.BundleFile
	close func() error
	// outerIgnore is a .kioscignore that does not apply.
	outerIgnore string
	// dir is the absolute path of a folder, and empty for a file.
	dir string
}

// openSource lists and hashes the files.
func openSource(ctx context.Context, path string) (*codeSource, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, wrongUsage(fmt.Sprintf("cannot read %q: %v", path, errors.Unwrap(err)))
	} else if !info.IsDir() && !isFile(info) {
		return nil, wrongUsage(fmt.Sprintf("%q is neither a folder nor a regular file", path))
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, bundle.ErrUnreadable(path, err)
	}
	s := &codeSource{close: file.Close}
	if err := s.scan(ctx, file); err != nil {
		file.Close()
		if ctx.Err() != nil {
			return nil, interrupted(ctx)
		}
		return nil, fmt.Errorf("cannot deploy %s: %w", path, err)
	}
	for _, f := range s.Index {
		s.files = append(s.files, client.BundleFile(f))
	}
	return s, nil
}

func (s *codeSource) scan(ctx context.Context, file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	path, err := filepath.Abs(file.Name())
	if err != nil {
		return err
	}
	if s.name = norm.NFC.String(filepath.Base(path)); info.IsDir() {
		s.Folder, err = bundle.ScanNamed(cancelableFS{os.DirFS(path).(dirFS), ctx}, s.name)
		s.dir, s.outerIgnore = path, outerIgnoreFile(path)
		return err
	}
	// A zip file that cannot be downloaded from the cloud would otherwise be reported as damaged.
	if _, err := file.ReadAt(make([]byte, min(info.Size(), 1)), 0); err != nil {
		return bundle.ErrUnreadable(s.name, err)
	}
	name, extension := s.name, filepath.Ext(s.name)
	s.name = strings.TrimSuffix(name, extension)
	content := func() *io.SectionReader { return io.NewSectionReader(file, 0, info.Size()) }
	digest := func(r io.Reader) (oci.Blob, error) { return bundle.Digest(withProgress(ctx, io.Discard, "", 0, r)) }
	switch extension = strings.ToLower(extension); {
	case extension == ".zip":
		s.Folder, err = bundle.ReadZip(ctx, content(), digest)
		return err
	case slices.Contains(bundle.OtherArchives, extension):
		return bundle.ErrOtherArchive
	}
	kept, skipped, err := bundle.Select(ctx, []bundle.Entry{{Name: name, Size: info.Size(),
		Open: func() (io.ReadCloser, error) { return io.NopCloser(content()), nil }}})
	if err == nil {
		s.Folder, err = bundle.Collect(kept, skipped, digest)
	}
	return err
}

type dirFS interface {
	fs.ReadDirFS
	fs.ReadLinkFS
	fs.StatFS
}

// cancelableFS lets Ctrl-C end a scan at the next file.
type cancelableFS struct {
	dirFS
	ctx context.Context
}

func (c cancelableFS) Open(name string) (fs.File, error) {
	if err := c.ctx.Err(); err != nil {
		return nil, err
	}
	return c.dirFS.Open(name)
}

// outerIgnoreFile returns the .kioscignore of an enclosing folder, if the deployed folder has none. Git would apply it.
func outerIgnoreFile(dir string) string {
	for at := dir; ; at = filepath.Dir(at) {
		name := filepath.Join(at, bundle.IgnoreFile)
		if _, err := os.Lstat(name); err == nil && at != dir {
			return name
		} else if err == nil || at == filepath.Dir(at) {
			return ""
		}
	}
}

// maxMatchedFiles limits the candidates for the main file that a request names.
const maxMatchedFiles = 50

// describe applies the detection rules here, so that a dry run sends no file content.
func (s *codeSource) describe(runtimes []client.Runtime) (*client.LocalFolder, error) {
	var rules []bundle.Runtime
	for _, r := range runtimes {
		rules = append(rules,
			bundle.Runtime{Name: r.Name, Scope: bundle.Scope(r.Scope), Rule: orEmpty(r.Template.Detect)})
	}
	var unreadable error
	head := func(f bundle.File) (text []byte, err error) {
		r, err := s.Open(f.Path)
		if err == nil {
			defer r.Close()
			text, err = io.ReadAll(io.LimitReader(r, bundle.HeadSize))
		}
		unreadable = cmp.Or(unreadable, err)
		return text, err
	}
	// Rules that are too expensive match nothing. A specified runtime does not depend on them.
	hits, _ := bundle.Search(rules, s.Index, head)
	folder := &client.LocalFolder{Files: s.files, Hits: hits.Files, Unread: hits.Unread, IgnoreChecked: true,
		Summarizes: true}
	best, _ := bundle.Detect(rules, s.Index, head) // for older managers
	for _, rule := range rules {
		matches, _ := bundle.Detect([]bundle.Runtime{rule}, s.Index, head)
		for _, m := range matches {
			folder.Matches = append(folder.Matches, client.RuntimeMatch{
				Runtime: m.Runtime,
				Files:   m.Files[:min(len(m.Files), maxMatchedFiles)],
				Best:    slices.ContainsFunc(best, func(b bundle.Match) bool { return b.Runtime == m.Runtime }),
			})
		}
	}
	return folder, unreadable
}

func (s *codeSource) skipped() []client.SkippedFile {
	list := []client.SkippedFile{}
	for _, skip := range s.Skipped {
		list = append(list, client.SkippedFile{Path: skip.Path, Reason: skip.Reason.String()})
	}
	return list
}

// maxSkippedShown is how many paths are named for each reason. --json lists all.
const maxSkippedShown = 8

func (s *codeSource) printSkipped(w io.Writer) {
	var reasons []string
	paths := make(map[string][]string)
	for _, skip := range s.skipped() {
		if paths[skip.Reason] == nil {
			reasons = append(reasons, skip.Reason)
		}
		paths[skip.Reason] = append(paths[skip.Reason], plain(skip.Path))
	}
	for _, reason := range reasons {
		list := paths[reason]
		text := strings.Join(list[:min(len(list), maxSkippedShown)], ", ")
		if more := len(list) - maxSkippedShown; more > 0 {
			text += fmt.Sprintf(" and %d more", more)
		}
		fmt.Fprintf(w, "Skipped %s (%s)\n", text, reason)
	}
}
