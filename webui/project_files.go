package webui

import (
	"errors"
	"io"
	"net/url"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/files"
	"kiosc/manager/service/projects"
	"kiosc/manager/web/incoming"
)

func (ui *UI) registerFiles(app *fiber.App) {
	app.Get("/files/folder/add/:project<guid>", ui.page(ui.showAddFolder))
	app.Post("/files/folder/add/:project<guid>", ui.page(ui.addFolder))
	app.Get("/files/folder/add/in/:folder<guid>", ui.page(ui.showAddFolder))
	app.Post("/files/folder/add/in/:folder<guid>", ui.page(ui.addFolder))
	app.Get("/files/folder/update/:item<guid>", ui.page(ui.showChangeFolder))
	app.Post("/files/folder/update/:item<guid>", ui.page(ui.changeFolder))
	app.Get("/files/folder/delete/:item<guid>", ui.page(ui.showDeleteFolder))
	app.Post("/files/folder/delete/:item<guid>", ui.page(ui.deleteFolder))
	app.Get("/files/folder/:folder<guid>", ui.page(ui.files))
	app.Post("/files/upload/:project<guid>", ui.uploading(ui.upload))
	app.Post("/files/upload/in/:folder<guid>", ui.uploading(ui.upload))
	app.Get("/files/update/:item<guid>", ui.page(ui.showChangeFile))
	app.Post("/files/update/:item<guid>", ui.uploading(ui.changeFile))
	app.Get("/files/delete/:item<guid>", ui.page(ui.showDeleteFile))
	app.Post("/files/delete/:item<guid>", ui.page(ui.deleteFile))
	app.Get("/files/download/:item<guid>/:name", ui.page(ui.download))
	app.Get("/files/:project<guid>", ui.page(ui.files))
}

// filesPage is what is in one folder.
type filesPage struct {
	frame
	Head projectHead
	// Trail leads to the folder, from the top, Here is its name, or Small files at the top, and About describes it.
	Trail []crumb
	Here  msg.Text
	About string
	// AddTo and UploadTo are where folders are added and files sent; empty for who may not.
	AddTo, UploadTo string
	// Max is the size of a file in bytes, MaxText for people.
	Max           int64
	MaxText, Used msg.Text
	Rows          []fileRow
	Pager         pager
}

// fileRow is a file or folder in the list.
type fileRow struct {
	Icon, Name, Href, About string
	Size                    msg.Text
	Owner                   string
	Modified                when
	// Change and Delete are the pages for it; empty for who may not. Download is empty for a folder.
	Change, Delete, Download string
	// Deletion is what is asked before it; empty for a folder, where a page lists what goes with it.
	Deletion msg.Text
}

var filesTemplate = parse("files.html")

// Render writes the page.
func (p filesPage) Render(w io.Writer) error { return filesTemplate.Execute(w, p) }

func (ui *UI) files(v *request) error {
	view, err := ui.filesView(v)
	if err != nil {
		return err
	}
	p := filesPage{
		frame:   ui.frame(v, msg.New("Small files of %s", view.Project.Title)),
		Head:    headOf(view.Project),
		Here:    "Small files",
		About:   view.Folder.Description,
		Max:     ui.svc.Files.Limits().File,
		MaxText: msg.Bytes(ui.svc.Files.Limits().File),
		Used:    msg.Bytes(view.Used),
	}
	if n := len(view.Path); n > 0 {
		p.Here, p.Trail = msg.Verbatim(view.Folder.Name), foldersTrail(view.Project.ID, view.Path[:n-1])
	}
	if view.CanAdd {
		p.AddTo, p.UploadTo = "/files/folder/add/"+view.Project.ID, "/files/upload/"+view.Project.ID
		if view.Folder.ID != "" {
			p.AddTo, p.UploadTo = "/files/folder/add/in/"+view.Folder.ID, "/files/upload/in/"+view.Folder.ID
		}
	}
	view.Folders, view.Files, p.Pager = filesOnPage(v, &view)
	for _, d := range view.Folders {
		row := fileRow{
			Icon:     "folder",
			Name:     d.Name,
			Href:     "/files/folder/" + d.ID,
			About:    d.Description,
			Owner:    d.OwnerName,
			Modified: ui.date(d.ModifiedAt),
		}
		if d.CanChange {
			row.Change, row.Delete = "/files/folder/update/"+d.ID, "/files/folder/delete/"+d.ID
		}
		p.Rows = append(p.Rows, row)
	}
	for _, f := range view.Files {
		at := downloadURL(&f.File)
		row := fileRow{
			Icon:     "file-earmark",
			Name:     f.Name,
			Href:     at,
			Download: at,
			About:    f.Description,
			Owner:    f.OwnerName,
			Modified: ui.date(f.ModifiedAt),
			Size:     msg.Bytes(f.Size),
		}
		if f.CanChange {
			row.Change, row.Delete = "/files/update/"+f.ID, "/files/delete/"+f.ID
			row.Deletion = fileQuestion(f.Name)
		}
		p.Rows = append(p.Rows, row)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// filesOnPage paginates folders and files as one list.
func filesOnPage(v *request, view *files.View) (folders []files.FolderView, some []files.FileView, p pager) {
	n := len(view.Folders)
	rows := make([]int, n+len(view.Files))
	for i := range rows {
		rows[i] = i
	}
	rows, p = pageOf(queryOf(v).findingBy("Name or description"), v.Path(), rows, func(i int) []string {
		if i < n {
			return []string{view.Folders[i].Name, view.Folders[i].Description}
		}
		return []string{view.Files[i-n].Name, view.Files[i-n].Description}
	})
	for _, i := range rows {
		if i < n {
			folders = append(folders, view.Folders[i])
		} else {
			some = append(some, view.Files[i-n])
		}
	}
	return folders, some, p
}

// filesView looks up the folder of the address, or the top of the project.
func (ui *UI) filesView(v *request) (files.View, error) {
	if v.Params("folder") == "" {
		project, err := id(v.Ctx, "project")
		if err != nil {
			return files.View{}, err
		}
		return ui.svc.Files.List(v.Actor, project)
	}
	folder, err := id(v.Ctx, "folder")
	if err != nil {
		return files.View{}, err
	}
	return ui.svc.Files.ListFolder(v.Actor, folder)
}

// filesTrail leads to a folder, with it at the end.
func filesTrail(project *projects.View, path []state.Folder) []crumb {
	return append(append(trailOf(*project), crumb{msg.Verbatim(project.Title), "/project/" + project.ID}),
		foldersTrail(project.ID, path)...)
}

// foldersTrail is the part of it within the project.
func foldersTrail(project string, path []state.Folder) []crumb {
	trail := []crumb{{"Small files", "/files/" + project}}
	for _, d := range path {
		trail = append(trail, crumb{msg.Verbatim(d.Name), "/files/folder/" + d.ID})
	}
	return trail
}

// folderURL is the page of a folder of a project, or of its top.
func folderURL(project, folder string) string {
	if folder == "" {
		return "/files/" + project
	}
	return "/files/folder/" + folder
}

func downloadURL(f *state.File) string {
	return "/files/download/" + f.ID + "/" + url.PathEscape(f.Name)
}

// download sends a file. A browser saves it and never shows it, since it would be a page of Kiosc's own then.
func (ui *UI) download(v *request) error {
	item, err := id(v.Ctx, "item")
	if err != nil {
		return err
	}
	f, content, err := ui.svc.Files.Open(v.Actor, item)
	if err != nil {
		return err
	}
	v.Set(fiber.HeaderContentType, f.ContentType)
	v.Set(fiber.HeaderContentDisposition, "attachment; filename*=UTF-8''"+url.PathEscape(f.Name))
	v.Set(fiber.HeaderContentSecurityPolicy, "sandbox; default-src 'none'")
	return v.SendStream(content, int(f.Size))
}

// upload takes the files of a form into a folder.
func (ui *UI) upload(v *request) error {
	project, folder := v.Params("project"), ""
	if v.Params("folder") != "" {
		id, err := id(v.Ctx, "folder")
		if err != nil {
			return err
		}
		d, err := ui.svc.Files.Folder(v.Actor, id)
		if err != nil {
			return err
		}
		project, folder = d.Project, d.ID
	}
	stored := 0
	_, err := incoming.Form(v.Ctx, func(fields map[string]string, f incoming.File) error {
		if err := v.checkToken(fields); err != nil {
			return err
		}
		if err := ui.take(v, project, folder, f); err != nil {
			return named(f.Name, err)
		}
		stored++
		return nil
	})
	if err == nil && stored == 0 {
		err = fault.New(fault.Invalid, "Choose a file.")
	}
	if wantsJSON(v.Ctx) {
		if err != nil {
			return err
		}
		return v.JSON(fiber.Map{"stored": stored})
	}
	var refused *fault.Error
	switch {
	case errors.As(err, &refused) && refused.Code != fault.Internal && refused.Code != fault.NotFound &&
		refused.Code != fault.Forbidden && refused.Fields == nil: // only a malformed form still has Fields here
		ui.setFlash(v.Ctx, flash{Bad: true, Text: refused.Message})
	case err != nil:
		return err
	default:
		ui.setFlash(v.Ctx, flash{Text: msg.Plural(stored, "%d file uploaded.", "%d files uploaded.")})
	}
	return v.Redirect(folderURL(project, folder))
}

func (ui *UI) take(v *request, project, folder string, f incoming.File) error {
	up, err := ui.svc.Files.BeginUpload(v.UserContext(), v.Actor, project)
	if err != nil {
		return err
	}
	defer up.Close()
	if err := up.Take(v.UserContext(), f, f.Name, f.ContentType); err != nil {
		return err
	}
	_, err = up.Add(v.UserContext(), files.Input{Folder: folder, Name: f.Name})
	return err
}

// named says of which file an error is, in the words of its fields.
func named(file string, err error) error {
	var refused *fault.Error
	if !errors.As(err, &refused) {
		return err
	}
	text := refused.Message
	if len(refused.Fields) > 0 {
		text = ""
		for _, field := range []string{"name", "file", "folder", "description", "content_type"} {
			text = msg.New("%s%s", text, msg.Join(" ", refused.Fields[field]...))
		}
	}
	return fault.New(refused.Code, msg.New("%s: %s", file, text))
}

// fileLinks are the links by which containers of a project fetch its files, for the form with their command.
func (ui *UI) fileLinks(v *request, project string) (links []option, err error) {
	all, err := ui.svc.Files.Links(v.Actor, project)
	for _, l := range all {
		links = append(links, option{l.URL, msg.Verbatim(l.Label)})
	}
	return links, err
}
