package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
)

// file is what the commands read of a small file or a folder.
type file struct {
	UUID     string    `json:"sodar_uuid"`
	Name     string    `json:"name"`
	Folder   string    `json:"folder"` // UUID; empty at the top
	Size     int64     `json:"size"`
	Hash     string    `json:"sha256"`
	Modified time.Time `json:"date_modified"`

	isFolder bool
	at       string          // its path from the top, such as tables/genes.tsv
	raw      json.RawMessage // as it came
}

func (f *file) id() string { return f.UUID }

const (
	filePath   = "/files/api/file/"
	folderPath = "/files/api/folder/"
)

func newFile() *cobra.Command {
	cmd := &cobra.Command{Use: "file", Short: "Manage the small files of projects"}
	cmd.AddCommand(newFileList(), newFilePut(), newFileGet(), newFileRemove(), newFileMkdir())
	return cmd
}

// listFiles asks for all files and folders of a project, and returns them by path.
func (c *client) listFiles(ctx context.Context, project string) (all []*file, err error) {
	byID := make(map[string]*file)
	for _, address := range []string{folderPath, filePath} {
		var raw []json.RawMessage
		if err := c.get(ctx, address+"list-create/"+project, &raw); err != nil {
			return nil, err
		}
		for i := range raw {
			f := &file{isFolder: address == folderPath, raw: raw[i]}
			if err := json.Unmarshal(raw[i], f); err != nil {
				return nil, fmt.Errorf("reading the manager's answer: %w", err)
			}
			byID[f.UUID] = f
			all = append(all, f)
		}
	}
	for _, f := range all {
		f.at = f.Name
		for in := byID[f.Folder]; in != nil; in = byID[in.Folder] {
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
	return nil, fmt.Errorf("there is no %s %q in this project", map[bool]string{true: "folder", false: "file"}[folder],
		name)
}

// filesOf finds a project, and all files and folders that it has.
func (c *client) filesOf(ctx context.Context, name string) (p project, all []*file, err error) {
	if p, err = c.findProject(ctx, name); err == nil {
		all, err = c.listFiles(ctx, p.UUID)
	}
	return p, all, err
}

func newFileList() *cobra.Command {
	var quiet bool
	cmd := overREST(&cobra.Command{
		Use: "ls PROJECT [FOLDER]", Short: "List small files and folders",
		Long:    "Lists the small files and folders of a project, or of one of its folders, with all that is in them.",
		Example: "  kiosc file ls Mice\n  kiosc file ls Mice tables",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *client, args []string) error {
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
		if quiet {
			return printIDs(cmd.OutOrStdout(), all)
		}
		return c.printFiles(cmd.OutOrStdout(), all)
	})
	addQuiet(cmd, &quiet)
	return cmd
}

func (c *client) printFiles(w io.Writer, all []*file) error {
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
		rows = append(rows, []string{name, length, clock(f.Modified), short(f.UUID)})
	}
	return table(w, "PATH | SIZE | MODIFIED | UUID", rows)
}

func newFilePut() *cobra.Command {
	var folder, name string
	cmd := overREST(&cobra.Command{
		Use: "put PROJECT FILE…", Short: "Upload small files",
		Long: "Uploads files into a folder of a project, and lists them. One that is there under the same name\n" +
			"gets the new content, and keeps its UUID and its link. The file - stands for standard input, and\n" +
			"needs --name.",
		Example: "  kiosc file put Mice genes.tsv samples.tsv --to tables\n  zcat genes.tsv.gz | kiosc file put Mice " +
			"- --name genes.tsv",
		Args: cobra.MinimumNArgs(2),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		sources := args[1:]
		if name != "" && len(sources) > 1 || name == "" && slices.Contains(sources, "-") {
			return wrongUsage("--name is for a single file, and needed for standard input")
		}
		p, all, err := c.filesOf(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		to := &file{} // the top
		if cleanPath(folder) != "" {
			if to, err = findFile(all, folder, true); err != nil {
				return err
			}
		}
		var put []*file
		for _, source := range sources {
			f, err := c.putFile(cmd, p, all, to, source, cmp.Or(name, filepath.Base(source)))
			if err != nil {
				return errors.Join(fmt.Errorf("%s: %w", source, err), c.printFiles(cmd.OutOrStdout(), put))
			}
			put = append(put, f)
		}
		return c.printFiles(cmd.OutOrStdout(), put)
	})
	cmd.Flags().StringVar(&folder, "to", "", "folder that the files go into; the top of the project otherwise")
	cmd.Flags().StringVar(&name, "name", "", "name that the file gets")
	return cmd
}

// putFile uploads one file, in place of the one that is there.
func (c *client) putFile(cmd *cobra.Command, p project, all []*file, to *file, source, name string) (*file, error) {
	content := cmd.InOrStdin()
	if source != "-" {
		opened, err := os.Open(source)
		if err != nil {
			return nil, errors.Unwrap(err) // whose text names the file again
		}
		defer opened.Close()
		content = opened
	}
	put := &file{at: cleanPath(to.at + "/" + name)}
	method, address := http.MethodPost, filePath+"list-create/"+p.UUID
	fields := map[string]string{"name": name, "folder": to.UUID}
	if old, err := findFile(all, put.at, false); err == nil {
		method, address, fields = http.MethodPatch, filePath+"retrieve-update-destroy/"+old.UUID, nil
	}
	err := c.upload(cmd.Context(), method, address, fields, name, content, answerTimeout, &put.raw)
	if err == nil {
		err = json.Unmarshal(put.raw, put)
	}
	return put, err
}

// upload sends a form with a file, as it is read. It may take as long as it likes, but not stall for longer than
// patience.
func (c *client) upload(ctx context.Context, method, address string, fields map[string]string, name string,
	content io.Reader, patience time.Duration, out any) error {
	var form bytes.Buffer
	parts := multipart.NewWriter(&form)
	var err error
	for field, value := range fields {
		err = errors.Join(err, parts.WriteField(field, value))
	}
	_, failed := parts.CreateFormFile("file", name)
	before := form.Len()
	if err = errors.Join(err, failed, parts.Close()); err != nil {
		return fmt.Errorf("encoding the form: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(patience, func() { cancel(errNoAnswer) })
	defer stalled.Stop()
	body := io.MultiReader(bytes.NewReader(form.Bytes()[:before]), content, bytes.NewReader(form.Bytes()[before:]))
	response, err := c.do(ctx, method, address, parts.FormDataContentType(), &moving{body, stalled, patience})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return decodeAnswer(ctx, response, out)
}

// moving puts off what happens when nothing is read any more.
type moving struct {
	io.Reader
	stalled  *time.Timer
	patience time.Duration
}

func (m *moving) Read(p []byte) (int, error) {
	m.stalled.Reset(m.patience)
	return m.Reader.Read(p)
}

func newFileGet() *cobra.Command {
	var output string
	cmd := overREST(&cobra.Command{
		Use: "get PROJECT PATH", Short: "Download a small file",
		Long: "Downloads a small file into the current directory, under its name, or to --output, which is -\n" +
			"for standard output. A file that is there is replaced once the whole content has come and is\n" +
			"what the manager has.",
		Example: "  kiosc file get Mice tables/genes.tsv\n  kiosc file get Mice tables/genes.tsv -o - | head",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		_, all, err := c.filesOf(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		f, err := findFile(all, args[1], false)
		if err != nil {
			return err
		}
		if output == "-" {
			return c.download(cmd.Context(), f, cmd.OutOrStdout())
		}
		return c.downloadTo(cmd.Context(), f, cmp.Or(output, filepath.Base(f.Name)))
	})
	cmd.Flags().StringVarP(&output, "output", "o", "", "file to write, or - for standard output")
	return cmd
}

// download writes the content of a file, and fails where it isn't whole.
func (c *client) download(ctx context.Context, f *file, w io.Writer) error {
	content, err := c.open(ctx, http.MethodGet, filePath+"serve/"+f.UUID, nil)
	if err != nil {
		return err
	}
	defer content.Close()
	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(w, hash), content); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != f.Hash {
		return errors.New("what has come is not the file's content; it may have been changed just now")
	}
	return nil
}

// downloadTo leaves the whole file or none.
func (c *client) downloadTo(ctx context.Context, f *file, name string) (err error) {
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
		Long:    "Deletes small files, and folders that are empty, whose paths end with a slash.",
		Args:    cobra.MinimumNArgs(2),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		_, all, err := c.filesOf(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		for _, name := range args[1:] {
			f, err := findFile(all, name, strings.HasSuffix(name, "/"))
			if err != nil {
				return err
			}
			address := map[bool]string{true: folderPath, false: filePath}[f.isFolder]
			if err := c.send(cmd.Context(), http.MethodDelete, address+"retrieve-update-destroy/"+f.UUID, nil,
				nil); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

func newFileMkdir() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "mkdir PROJECT FOLDER", Short: "Make a folder for small files",
		Long:    "Makes a folder, with the folders above it that aren't there yet, and lists those that it has made.",
		Example: "  kiosc file mkdir Mice tables/2026",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *client, args []string) error {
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
				f = &file{isFolder: true, at: at}
				fields := map[string]any{"name": name, "folder": nullable(in)}
				if err := c.send(cmd.Context(), http.MethodPost, folderPath+"list-create/"+p.UUID, fields,
					&f.raw); err != nil {
					return err
				}
				if err := json.Unmarshal(f.raw, f); err != nil {
					return fmt.Errorf("reading the manager's answer: %w", err)
				}
				made = append(made, f)
			}
			in = f.UUID
		}
		return c.printFiles(cmd.OutOrStdout(), made)
	})
}
