package files

import (
	"cmp"
	"context"
	"encoding/hex"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/timeline"
)

// DefaultWebServer is the name by which containers know the host that has their files, as in the original Kiosc.
const DefaultWebServer = "kiosc-web"

// Settings are what an operator decides about small files.
type Settings struct {
	// Off takes small files away from people and containers. Those that there are stay in the state.
	Off    bool
	Limits state.FileLimits
	// WebServer is the name of the host in the links that containers fetch.
	WebServer string
}

// OrDefaults puts the defaults where nothing is set.
func (f Settings) OrDefaults() Settings {
	return Settings{Off: f.Off, WebServer: cmp.Or(f.WebServer, DefaultWebServer), Limits: state.FileLimits{
		File: cmp.Or(f.Limits.File, state.DefaultFileSize), Site: cmp.Or(f.Limits.Site, state.DefaultFilesLimit)}}
}

// Host is the name by which containers find their small files; empty where they have none.
func (f Settings) Host() string {
	if f.Off {
		return ""
	}
	return f.OrDefaults().WebServer
}

// Off tells whether this site has no small files. Nobody may be offered any then.
func (s *Service) Off() bool { return s.cfg.Settings().Off }

// Limits are the limits of small files.
func (s *Service) Limits() state.FileLimits { return s.cfg.Settings().OrDefaults().Limits }

// FolderView is a folder as an actor sees it.
type FolderView struct {
	state.Folder
	OwnerName string
	// CanChange tells whether the actor may rename, move and delete it.
	CanChange bool
}

// FileView is a file as an actor sees it.
type FileView struct {
	state.File
	OwnerName string
	// CanChange tells whether the actor may rename, move, replace and delete it.
	CanChange bool
}

// View is what is in one folder.
type View struct {
	Project projects.View
	// Folder is the zero value at the top. Path leads to it, from the top, with itself at the end.
	Folder  FolderView
	Path    []state.Folder
	Folders []FolderView
	Files   []FileView
	// CanAdd tells whether the actor may add files and folders.
	CanAdd bool
	// Used is how many bytes the project's files take.
	Used int64
}

var (
	errNoFolder = fault.New(fault.NotFound, "The folder does not exist, or you do not have access to it.")
	errNoFile   = fault.New(fault.NotFound, "The file does not exist, or you do not have access to it.")
)

// List lists what is at the top of a project.
func (s *Service) List(a auth.Actor, project string) (v View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewFiles); err != nil {
			return err
		}
		v, err = filesView(tx, a, project, "")
		return err
	})
	return v, err
}

// ListFolder lists what is in a folder.
func (s *Service) ListFolder(a auth.Actor, folder string) (v View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		d, err := folderFor(tx, a, folder)
		if err != nil {
			return err
		}
		if v, err = filesView(tx, a, d.Project, d.ID); err != nil {
			return err
		}
		if v.Path, err = tx.FolderPath(d.ID); err != nil {
			return err
		}
		v.Folder, err = folderView(tx, a, d)
		return err
	})
	return v, err
}

// All lists all folders and files of a project.
func (s *Service) All(a auth.Actor, project string) (folders []FolderView, files []FileView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewFiles); err != nil {
			return err
		}
		all, err := tx.FilesOf(project)
		if err != nil {
			return err
		}
		folders, files, err = fileViews(tx, a, all.Folders, all.Files)
		return err
	})
	return folders, files, err
}

func filesView(tx *state.Tx, a auth.Actor, project, folder string) (v View, err error) {
	p, _, err := tx.Project(project)
	if err != nil {
		return v, err
	}
	if v.Project, err = projects.ViewOf(tx, a, p); err != nil {
		return v, err
	}
	folders, files, err := tx.FilesIn(project, folder)
	if err != nil {
		return v, err
	}
	if v.Folders, v.Files, err = fileViews(tx, a, folders, files); err != nil {
		return v, err
	}
	used, err := tx.FileUsageOf(project)
	v.Used, v.CanAdd = used.Bytes, a.Check(tx, project, auth.AddFiles) == nil && p.Type == state.TypeProject
	return v, err
}

func fileViews(tx *state.Tx, a auth.Actor, folders []state.Folder,
	files []state.File) (dirs []FolderView, views []FileView, err error) {
	// All are in one project, so the owner decides the rest of a view.
	byOwner := make(map[string]FolderView)
	ownedBy := func(project, owner string) (v FolderView) {
		v, ok := byOwner[owner]
		if !ok && err == nil {
			v, err = folderView(tx, a, state.Folder{Project: project, Owner: owner})
			byOwner[owner] = v
		}
		return v
	}
	for _, d := range folders {
		v := ownedBy(d.Project, d.Owner)
		v.Folder = d
		dirs = append(dirs, v)
	}
	for _, f := range files {
		v := ownedBy(f.Project, f.Owner)
		views = append(views, FileView{File: f, OwnerName: v.OwnerName, CanChange: v.CanChange})
	}
	return dirs, views, err
}

func folderView(tx *state.Tx, a auth.Actor, d state.Folder) (FolderView, error) {
	owner, _, err := tx.User(d.Owner)
	return FolderView{
		Folder:    d,
		OwnerName: owner.Name,
		CanChange: a.Check(tx, d.Project, updateRight(a, d.Owner)) == nil,
	}, err
}

func fileView(tx *state.Tx, a auth.Actor, f state.File) (FileView, error) {
	owner, _, err := tx.User(f.Owner)
	return FileView{File: f, OwnerName: owner.Name, CanChange: a.Check(tx, f.Project, updateRight(a, f.Owner)) == nil},
		err
}

// updateRight is the right that changing something of the owner's needs.
func updateRight(a auth.Actor, owner string) auth.Right {
	if owner == a.User.ID {
		return auth.UpdateOwnFiles
	}
	return auth.UpdateAllFiles
}

func folderFor(tx *state.Tx, a auth.Actor, id string) (state.Folder, error) {
	d, ok, err := tx.Folder(id)
	if err == nil && (!ok || a.Check(tx, d.Project, auth.ViewFiles) != nil) {
		err = errNoFolder
	}
	return d, err
}

func fileFor(tx *state.Tx, a auth.Actor, id string) (state.File, error) {
	f, ok, err := tx.File(id)
	if err == nil && (!ok || a.Check(tx, f.Project, auth.ViewFiles) != nil) {
		err = errNoFile
	}
	return f, err
}

// changeFolder looks up a folder that the actor may change.
func (s *Service) changeFolder(a auth.Actor, id string) (state.Folder, error) {
	d, err := s.Folder(a, id)
	if err == nil && !d.CanChange {
		err = a.CheckIn(s.store, d.Project, updateRight(a, d.Owner)) // which says why not
	}
	return d.Folder, err
}

// changeFile looks up a file that the actor may change.
func (s *Service) changeFile(a auth.Actor, id string) (state.File, error) {
	f, err := s.Get(a, id)
	if err == nil && !f.CanChange {
		err = a.CheckIn(s.store, f.Project, updateRight(a, f.Owner)) // which says why not
	}
	return f.File, err
}

// Input is what a person or program enters for a file or folder. Folder is an id, empty for the top.
type Input struct{ Folder, Name, Description string }

func (in *Input) trim() {
	in.Name, in.Description = strings.TrimSpace(in.Name), strings.TrimSpace(in.Description)
}

// Folder returns one folder.
func (s *Service) Folder(a auth.Actor, id string) (v FolderView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		d, err := folderFor(tx, a, id)
		if err != nil {
			return err
		}
		v, err = folderView(tx, a, d)
		return err
	})
	return v, err
}

// AddFolder makes a folder in a project.
func (s *Service) AddFolder(ctx context.Context, a auth.Actor, project string, in Input) (d state.Folder, err error) {
	if err := a.CheckIn(s.store, project, auth.AddFiles); err != nil {
		return d, err
	}
	in.trim()
	at := timeline.Now()
	d = state.Folder{
		ID:          uuid.NewString(),
		Project:     project,
		Parent:      in.Folder,
		Name:        in.Name,
		Description: in.Description,
		Owner:       a.User.ID,
		CreatedAt:   at,
		ModifiedAt:  at,
	}
	if err := d.Validate(state.KnownLevel); err != nil {
		return d, err
	}
	return timeline.Act[state.Folder](ctx, s.cfg.Timeline, &state.FolderAdded{Folder: d},
		fileEvent(a, "folder", d.Project, d.ID, d.Name, "folder_create", "create folder {folder}"))
}

// ChangeFolder renames, describes or moves a folder.
func (s *Service) ChangeFolder(ctx context.Context, a auth.Actor, id string, in Input) (d state.Folder, err error) {
	if d, err = s.changeFolder(a, id); err != nil {
		return d, err
	}
	in.trim()
	d.Name, d.Description = in.Name, in.Description
	if err := d.Validate(state.KnownLevel); err != nil {
		return d, err
	}
	return timeline.Act[state.Folder](ctx, s.cfg.Timeline, &state.FolderChanged{
		ID:          id,
		Parent:      in.Folder,
		Name:        in.Name,
		Description: in.Description,
		At:          timeline.Now(),
	},
		fileEvent(a, "folder", d.Project, d.ID, d.Name, "folder_update", "update folder {folder}"))
}

// FolderContents is all that goes with a folder.
type FolderContents struct {
	FolderView
	// Paths are below the folder; those of folders end with a slash.
	Paths []string
	// Seen stands for exactly this, for RemoveFolder; empty where there is nothing.
	Seen string
	// Foreign tells that something in it may only be changed by owners and delegates of the project, and the actor is
	// none.
	Foreign bool
}

// FolderContents lists all that is in a folder, at any depth, for somebody who may delete the folder.
func (s *Service) FolderContents(a auth.Actor, id string) (v FolderContents, err error) {
	d, err := s.changeFolder(a, id)
	if err != nil {
		return v, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		tree, err := tx.FolderTree(&d)
		if err != nil {
			return err
		}
		if !tree.Empty() {
			v.Seen = hex.EncodeToString(tree.Digest())
		}
		v.Paths, v.Foreign = treePaths(d.ID, &tree), !mayAll(tx, a, d.Project, &tree)
		v.FolderView, err = folderView(tx, a, d)
		return err
	})
	return v, err
}

// mayAll tells whether the actor may change all that is in a tree.
func mayAll(tx *state.Tx, a auth.Actor, project string, tree *state.FolderTree) bool {
	if a.Check(tx, project, auth.UpdateAllFiles) == nil {
		return true
	}
	for _, d := range tree.Folders {
		if d.Owner != a.User.ID {
			return false
		}
	}
	for _, f := range tree.Files {
		if f.Owner != a.User.ID {
			return false
		}
	}
	return true
}

// treePaths are the paths of a tree below the folder top, in the tree's order.
func treePaths(top string, tree *state.FolderTree) (paths []string) {
	below := map[string]string{top: ""}
	for _, d := range tree.Folders { // parents come first
		below[d.ID] = below[d.Parent] + d.Name + "/"
		paths = append(paths, below[d.ID])
	}
	for _, f := range tree.Files {
		paths = append(paths, below[f.Folder]+f.Name)
	}
	return paths
}

var errForeign = fault.New(fault.Forbidden,
	"The folder contains files or folders of other users. Only a project owner or delegate can delete it.")

// RemoveFolder deletes a folder: an empty one, or one with what FolderContents has shown and called seen.
func (s *Service) RemoveFolder(ctx context.Context, a auth.Actor, id, seen string) error {
	d, err := s.changeFolder(a, id)
	if err != nil {
		return err
	}
	digest, err := hex.DecodeString(seen)
	if err != nil {
		return fault.New(fault.Invalid, "The confirmation is invalid. Reload the page and review the folder's "+
			"contents again.")
	}
	err = s.store.View(func(tx *state.Tx) error {
		tree, err := tx.FolderTree(&d)
		if err == nil && !mayAll(tx, a, d.Project, &tree) {
			err = errForeign
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.FolderRemoved{ID: id, Seen: digest},
		fileEvent(a, "folder", d.Project, d.ID, d.Name, "folder_delete", "delete folder {folder} and its contents"))
	return err
}

// Get returns one file.
func (s *Service) Get(a auth.Actor, id string) (v FileView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		f, err := fileFor(tx, a, id)
		if err != nil {
			return err
		}
		v, err = fileView(tx, a, f)
		return err
	})
	return v, err
}

// Open returns a file and its content. Reading fails with state.ErrFileGone when the file is replaced meanwhile.
func (s *Service) Open(a auth.Actor, id string) (FileView, *state.FileContent, error) {
	v, err := s.Get(a, id)
	if err != nil {
		s.noteDenial(a, id, err)
		return v, nil, err
	}
	if err := s.cfg.Timeline.NoteRead(a, downloadEvent(a, &v.File)); err != nil {
		return v, nil, err
	}
	return v, s.store.FileContent(&v.File), nil
}

// Change renames, describes or moves a file.
func (s *Service) Change(ctx context.Context, a auth.Actor, id string, in Input) (f state.File, err error) {
	if f, err = s.changeFile(a, id); err != nil {
		return f, err
	}
	in.trim()
	f.Name, f.Description = in.Name, in.Description
	if err := f.Validate(state.KnownLevel); err != nil {
		return f, err
	}
	return timeline.Act[state.File](ctx, s.cfg.Timeline, &state.FileChanged{
		ID:          id,
		Folder:      in.Folder,
		Name:        in.Name,
		Description: in.Description,
		At:          timeline.Now(),
	},
		fileEvent(a, "file", f.Project, f.ID, f.Name, "file_update", "update file {file}"))
}

// Remove deletes a file.
func (s *Service) Remove(ctx context.Context, a auth.Actor, id string) error {
	f, err := s.changeFile(a, id)
	if err != nil {
		return err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.FileRemoved{ID: id},
		fileEvent(a, "file", f.Project, f.ID, f.Name, "file_delete", "delete file {file}"))
	return err
}

// DownloadURL is where containers of a project fetch one of its files.
type DownloadURL struct{ Label, URL string }

// Links lists the links of all files of a project.
func (s *Service) Links(a auth.Actor, project string) (links []DownloadURL, err error) {
	if s.Off() {
		return nil, nil
	}
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewFiles); err != nil {
			return err
		}
		all, err := tx.FilesOf(project)
		if err != nil {
			return err
		}
		paths := treePaths("", &all)[len(all.Folders):]
		for i := range all.Files {
			links = append(links, DownloadURL{Label: "/" + paths[i], URL: s.Link(&all.Files[i])})
		}
		return nil
	})
	return links, err
}

// Link is where containers of the file's project fetch it.
func (s *Service) Link(f *state.File) string {
	return f.ContainerURL(s.cfg.Settings().OrDefaults().WebServer)
}

// DropIdleUploads drops uploads that were begun and have stopped, as with the manager that took them.
func (s *Service) DropIdleUploads(ctx context.Context) (summary msg.Text, err error) {
	at, dropped := timeline.Now().Add(-state.UploadLife), 0
	for {
		var ids []string
		err := s.store.View(func(tx *state.Tx) (err error) {
			ids, err = tx.IdleUploads(at)
			return err
		})
		if err != nil || len(ids) == 0 {
			return msg.New("%d abandoned uploads removed", dropped), err
		}
		if _, err := s.cfg.Node.Propose(ctx, &state.UploadsDropped{IDs: ids, Idle: at}); err != nil {
			return "", err
		}
		dropped += len(ids)
	}
}

// fileEvent is an event of a file or folder, which its description names by its kind.
func fileEvent(a auth.Actor, kind, project, id, title, name string, description msg.Text) state.Event {
	return timeline.NewEvent(a, timeline.AppFiles, project, name, description,
		state.EventObject{Label: kind, Name: title, Model: strings.ToUpper(kind[:1]) + kind[1:], ID: id})
}
