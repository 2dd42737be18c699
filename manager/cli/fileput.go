package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"kiosc/cluster/bundle"
	"kiosc/manager/client"
)

func newFilePut() *cobra.Command {
	var folder, name string
	cmd := overREST(&cobra.Command{
		Use: "put PROJECT FILE…", Short: "Upload small files and folders",
		Long: "Uploads files and folders, and lists them. An existing file gets the new content, and keeps its\n" +
			"UUID and its link. A folder includes its subfolders and hidden files; FOLDER/. uploads only its\n" +
			"content. The file - is standard input, and needs --name.",
		Example: "  kiosc file put Mice genes.tsv samples.tsv --to tables\n  kiosc file put Mice results\n" +
			"  zcat genes.tsv.gz | kiosc file put Mice - --name genes.tsv",
		Args: cobra.MinimumNArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		sources := args[1:]
		if name != "" && len(sources) > 1 || name == "" && slices.Contains(sources, "-") {
			return wrongUsage("--name works with a single file only, and is required for standard input")
		}
		var plan uploadPlan
		for _, source := range sources {
			if err := plan.add(source, cleanPath(folder), cmp.Or(name, filepath.Base(source))); err != nil {
				return err
			}
		}
		p, all, err := c.filesOf(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		all = append(all, &file{isFolder: true}) // the top level
		if _, err := findFile(all, folder, true); err != nil {
			return err
		}
		existing := len(all)
		for _, u := range plan {
			f, err := c.put(cmd, p, all, u)
			if err != nil {
				return errors.Join(fmt.Errorf("%s: %w", u.source, err), c.printFiles(cmd.OutOrStdout(), all[existing:]))
			}
			all = append(all, f)
		}
		return c.printFiles(cmd.OutOrStdout(), all[existing:])
	})
	cmd.Flags().StringVar(&folder, "to", "", "destination folder; by default the top level of the project")
	cmd.Flags().StringVar(&name, "name", "", "name of the uploaded file or folder")
	return cmd
}

// upload is a local file or folder with its destination.
type upload struct {
	source, parent, name string
	isFolder             bool
}

// uploadPlan lists each folder before its content. It is complete before the first upload, so that a mistyped path
// changes nothing.
type uploadPlan []upload

func (p *uploadPlan) add(source, parent, name string) error {
	u := upload{source: source, parent: parent, name: name}
	if source != "-" {
		info, err := os.Stat(source)
		if err != nil {
			return fmt.Errorf("%s: %w", source, errors.Unwrap(err))
		}
		u.isFolder = info.IsDir()
	}
	if u.isFolder && (name == "." || name == "..") {
		return p.addContent(source, parent)
	}
	for _, other := range *p {
		if other.name == name && other.parent == parent && !u.isFolder && other.source != source {
			return fmt.Errorf("%s would overwrite %s; upload them to different folders", source, other.source)
		}
	}
	if *p = append(*p, u); u.isFolder {
		return p.addContent(source, path.Join(parent, name))
	}
	return nil
}

func (p *uploadPlan) addContent(folder, to string) error {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return bundle.ErrUnreadable(folder, err)
	}
	for _, entry := range entries {
		source := filepath.Clean(folder) + string(filepath.Separator) + entry.Name() // never just "-"
		// A link to a folder can form a cycle, and reading a pipe can block forever.
		if info, err := os.Stat(source); err == nil && !entry.IsDir() && !isFile(info) {
			return fmt.Errorf("%s is a special file or a link to a folder; move it out of the folder", source)
		}
		if err := checkDownloaded(source, entry.IsDir()); err != nil {
			return err
		}
		if err := p.add(source, to, entry.Name()); err != nil {
			return err
		}
	}
	return nil
}

// put creates a folder unless it exists, or creates or replaces a file.
func (c *connection) put(cmd *cobra.Command, p project, all []*file, u upload) (*file, error) {
	parent, err := findFile(all, u.parent, true)
	if err != nil {
		return nil, err
	}
	content := cmd.InOrStdin()
	if u.source != "-" && !u.isFolder {
		opened, err := bundle.OpenLocal(os.Open, u.source)
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		content = opened
	}
	f := &file{at: cleanPath(u.parent + "/" + u.name), isFolder: u.isFolder}
	in := client.FileInput{Name: client.Set(u.name), Folder: &parent.UUID}
	switch old, missing := findFile(all, f.at, u.isFolder); {
	case u.isFolder && missing == nil:
		return old, nil
	case u.isFolder:
		f.Folder, err = c.CreateFolder(cmd.Context(), p.UUID, in)
	case missing == nil:
		f.File, err = c.ReplaceFileContent(cmd.Context(), old.UUID, u.name, content)
	default:
		f.File, err = c.UploadFile(cmd.Context(), p.UUID, in, content)
	}
	f.raw = c.response
	return f, err
}
