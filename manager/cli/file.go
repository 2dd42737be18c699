package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

// file is a small file or a folder, with its path.
type file struct {
	client.File
	isFolder bool
	at       string          // its path from the top, such as tables/genes.tsv
	raw      json.RawMessage // as it came
}

func newFile() *cobra.Command {
	cmd := &cobra.Command{Use: "file", Short: "Manage a project's small files"}
	cmd.AddCommand(newFileList(), newFilePut(), newFileGet(), newFileRemove(), newFileMkdir())
	return cmd
}

// listFiles asks for all files and folders of a project, and returns them by path.
func (c *connection) listFiles(ctx context.Context, project string) (all []*file, err error) {
	folders, err := c.Folders(ctx, project)
	if err != nil {
		return nil, err
	}
	byID := make(map[string]*file)
	for i, raw := range c.responseItems() {
		f := &file{File: client.File{Folder: folders[i]}, isFolder: true, raw: raw}
		byID[f.UUID] = f
		all = append(all, f)
	}
	files, err := c.Files(ctx, project)
	if err != nil {
		return nil, err
	}
	for i, raw := range c.responseItems() {
		all = append(all, &file{File: files[i], raw: raw})
	}
	for _, f := range all {
		f.at = f.Name
		for in := byID[orEmpty(f.Parent)]; in != nil; in = byID[orEmpty(in.Parent)] {
			f.at = in.Name + "/" + f.at
		}
	}
	slices.SortFunc(all, func(a, b *file) int { return cmp.Compare(a.at, b.at) })
	return all, nil
}

// cleanPath is a path of small files without slashes at its ends; empty for the top.
func cleanPath(name string) string { return strings.Trim(path.Clean("/"+name), "/") }

// findFile returns the file or folder at a path.
func findFile(all []*file, name string, folder bool) (*file, error) {
	for _, f := range all {
		if f.at == cleanPath(name) && f.isFolder == folder {
			return f, nil
		}
	}
	return nil, fmt.Errorf("%s %q not found in this project", map[bool]string{true: "folder", false: "file"}[folder],
		name)
}

// filesOf finds a project, and all files and folders that it has.
func (c *connection) filesOf(ctx context.Context, name string) (p project, all []*file, err error) {
	if p, err = c.findProject(ctx, name); err == nil {
		all, err = c.listFiles(ctx, p.UUID)
	}
	return p, all, err
}

func newFileList() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "ls PROJECT [FOLDER]", Short: "List small files and folders",
		Long:    "Recursively lists the small files and folders of a project or folder.",
		Example: "  kiosc file ls Mice\n  kiosc file ls Mice tables",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		_, all, err := c.filesOf(cmd.Context(), args[0])
		if err == nil && len(args) > 1 {
			var folder *file
			if folder, err = findFile(all, args[1], true); err == nil {
				all = slices.DeleteFunc(all, func(f *file) bool { return !strings.HasPrefix(f.at, folder.at+"/") })
			}
		}
		if err != nil {
			return err
		}
		return c.printFiles(cmd.OutOrStdout(), all)
	})
}

func (c *connection) printFiles(w io.Writer, all []*file) error {
	if c.asJSON {
		raw := make([]json.RawMessage, len(all))
		for i, f := range all {
			raw[i] = f.raw
		}
		return printList(w, raw)
	}
	var rows [][]string
	for _, f := range all {
		name, length := f.at, human.Bytes(f.Size)
		if f.isFolder {
			name, length = name+"/", "-"
		}
		rows = append(rows, []string{name, length, clock(f.DateModified.Time), short(f.UUID)})
	}
	return table(w, "PATH | SIZE | MODIFIED | UUID", rows)
}

func newFileGet() *cobra.Command {
	var output string
	cmd := overREST(&cobra.Command{
		Use: "get PROJECT PATH", Short: "Download a small file",
		Long: "Downloads a small file to the current directory, or to --output. An existing file is replaced only " +
			"after the download is complete and its checksum is verified.",
		Example: "  kiosc file get Mice tables/genes.tsv\n  kiosc file get Mice tables/genes.tsv -o - | head",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		_, all, err := c.filesOf(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		f, err := findFile(all, args[1], false)
		if err != nil {
			return err
		}
		if output == "-" {
			return c.download(cmd.Context(), f, rawOutput(cmd))
		}
		return c.downloadTo(cmd.Context(), f, cmp.Or(output, filepath.Base(f.Name)))
	})
	cmd.Flags().StringVarP(&output, "output", "o", "", "destination file, or - for standard output")
	return cmd
}

// download writes the content of a file, and fails where it isn't whole.
func (c *connection) download(ctx context.Context, f *file, w io.Writer) error {
	content, err := c.DownloadFile(ctx, f.UUID)
	if err != nil {
		return err
	}
	defer content.Close()
	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(w, hash), content); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != f.Hash {
		return errors.New("checksum mismatch: the file may have changed during the download; try again")
	}
	return nil
}

// downloadTo leaves the whole file or none.
func (c *connection) downloadTo(ctx context.Context, f *file, name string) (err error) {
	part, err := os.Create(name + ".part")
	if err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	defer func() {
		if err != nil {
			os.Remove(part.Name())
		}
	}()
	err = errors.Join(c.download(ctx, f, part), part.Close())
	if err != nil {
		return err
	}
	return os.Rename(part.Name(), name)
}

func newFileRemove() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "rm PROJECT PATH…", Short: "Delete small files and empty folders",
		Example: "  kiosc file rm Mice tables/genes.tsv\n  kiosc file rm Mice tables/",
		Long:    "Deletes small files and empty folders. End a folder's path with a slash.",
		Args:    cobra.MinimumNArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		_, all, err := c.filesOf(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		for _, name := range args[1:] {
			f, err := findFile(all, name, strings.HasSuffix(name, "/"))
			if err != nil {
				return err
			}
			remove := c.DeleteFile
			if f.isFolder {
				remove = c.DeleteFolder
			}
			if err := remove(cmd.Context(), f.UUID); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

func newFileMkdir() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "mkdir PROJECT FOLDER", Short: "Create a folder",
		Long:    "Creates a folder and any missing parent folders.",
		Example: "  kiosc file mkdir Mice tables/2026",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, all, err := c.filesOf(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		var made []*file
		in, at := "", ""
		for _, name := range strings.Split(cleanPath(args[1]), "/") {
			at = cleanPath(at + "/" + name)
			f, err := findFile(all, at, true)
			if err != nil {
				folder, err := c.CreateFolder(cmd.Context(), p.UUID, client.FileInput{Name: client.Set(name),
					Folder: &in})
				if err != nil {
					return err
				}
				f = &file{File: client.File{Folder: folder}, isFolder: true, at: at, raw: c.response}
				made = append(made, f)
			}
			in = f.UUID
		}
		return c.printFiles(cmd.OutOrStdout(), made)
	})
}
