package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/files"
	"kiosc/manager/web/incoming"
)

// fileForm is the form for a file or folder.
type fileForm struct {
	frame
	Trail  []crumb
	Fields []field
	// Action is where the form goes, Submit the button's text, Cancel the page that leads away from it.
	Action string
	Submit msg.Text
	Cancel string
	// Upload asks for a file, too; MaxText is how large it may be.
	Upload     bool
	MaxText    msg.Text
	FileErrors []msg.Text
	// Link is what containers fetch the file by; empty for none.
	Link string
	// Error is why the form came back; empty for none.
	Error msg.Text
}

var fileFormTemplate = parse("file_form.html")

// Render writes the page.
func (p fileForm) Render(w io.Writer) error { return fileFormTemplate.Execute(w, p) }

// metaFields are the fields for what is told of a file or folder.
func metaFields(in files.Input) []field {
	return []field{
		{Name: "name", Label: "Name", Value: in.Name, Required: true, Max: state.MaxFileName},
		{Name: "description", Label: "Description", Value: in.Description, Max: state.MaxFileDescription},
	}
}

// folderChoice is the field for the folder that something is in. What is in the folder without is no choice.
func (ui *UI) folderChoice(v *request, project, chosen, without string) (field, error) {
	folders, _, err := ui.svc.Files.All(v.Actor, project)
	f := field{Name: "folder", Label: "Folder", Kind: "select", Value: chosen, Names: true,
		Options: []option{{"", "/"}}}
	paths := map[string]string{"": "/"}
	for _, d := range folders { // parents come first
		at, there := paths[d.Parent]
		if d.ID == without || !there {
			continue
		}
		paths[d.ID] = at + d.Name + "/"
		f.Options = append(f.Options, option{d.ID, msg.Verbatim(paths[d.ID])})
	}
	return f, err
}

// sendBack shows the form again with what is wrong; an error that has its own page is returned.
func (p fileForm) sendBack(v *request, err error) error {
	status, fields, message, show := formError(v.Ctx, err)
	if !show {
		return err
	}
	p.Error, p.FileErrors = message, fields["file"]
	for i := range p.Fields {
		p.Fields[i].Errors = fields[p.Fields[i].Name]
	}
	return render(v.Ctx, status, p)
}

// read takes over what was entered.
func (p fileForm) read(value func(name string) string) (in files.Input) {
	for i, to := range map[string]*string{"name": &in.Name, "description": &in.Description, "folder": &in.Folder} {
		for j := range p.Fields {
			if p.Fields[j].Name == i {
				p.Fields[j].Value = value(i)
				*to = p.Fields[j].Value
			}
		}
	}
	return in
}

func (ui *UI) addFolderForm(v *request) (fileForm, files.View, error) {
	view, err := ui.filesView(v)
	if err == nil && !view.CanAdd {
		err = errNotAllowed
	}
	if err != nil {
		return fileForm{}, view, err
	}
	return fileForm{
		frame:  ui.frame(v, "Create folder"),
		Trail:  filesTrail(&view.Project, view.Path),
		Fields: metaFields(files.Input{}),
		Action: v.Path(),
		Submit: "Add",
		Cancel: folderURL(view.Project.ID, view.Folder.ID),
	}, view, nil
}

func (ui *UI) showAddFolder(v *request) error {
	p, _, err := ui.addFolderForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) addFolder(v *request) error {
	p, view, err := ui.addFolderForm(v)
	if err != nil {
		return err
	}
	in := p.read(func(name string) string { return v.FormValue(name) })
	in.Folder = view.Folder.ID
	if _, err := ui.svc.Files.AddFolder(v.UserContext(), v.Actor, view.Project.ID, in); err != nil {
		return p.sendBack(v, err)
	}
	return v.Redirect(p.Cancel)
}

func (ui *UI) changeFolderForm(v *request) (p fileForm, d files.FolderView, err error) {
	item, err := id(v.Ctx, "item")
	if err != nil {
		return p, d, err
	}
	view, err := ui.svc.Files.ListFolder(v.Actor, item)
	if err == nil && !view.Folder.CanChange {
		err = errNotAllowed
	}
	if err != nil {
		return p, d, err
	}
	d = view.Folder
	p = fileForm{
		frame:  ui.frame(v, "Edit folder"),
		Trail:  filesTrail(&view.Project, view.Path),
		Action: v.Path(),
		Submit: "Save",
		Fields: metaFields(files.Input{Name: d.Name, Description: d.Description}),
		Cancel: folderURL(d.Project, d.Parent),
	}
	choice, err := ui.folderChoice(v, d.Project, d.Parent, d.ID)
	p.Fields = append(p.Fields, choice)
	return p, d, err
}

func (ui *UI) showChangeFolder(v *request) error {
	p, _, err := ui.changeFolderForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) changeFolder(v *request) error {
	p, d, err := ui.changeFolderForm(v)
	if err != nil {
		return err
	}
	in := p.read(func(name string) string { return v.FormValue(name) })
	if _, err := ui.svc.Files.ChangeFolder(v.UserContext(), v.Actor, d.ID, in); err != nil {
		return p.sendBack(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "Folder saved."})
	return v.Redirect(folderURL(d.Project, in.Folder))
}

func (ui *UI) changeFileForm(v *request) (p fileForm, f files.FileView, err error) {
	item, err := id(v.Ctx, "item")
	if err != nil {
		return p, f, err
	}
	f, view, err := ui.fileInPlace(v, item)
	if err != nil {
		return p, f, err
	}
	p = fileForm{
		frame:   ui.frame(v, "Edit file"),
		Trail:   filesTrail(&view.Project, view.Path),
		Action:  v.Path(),
		Submit:  "Save",
		Fields:  metaFields(files.Input{Name: f.Name, Description: f.Description}),
		Cancel:  folderURL(f.Project, f.Folder),
		Upload:  true,
		MaxText: msg.Bytes(ui.svc.Files.Limits().File),
		Link:    ui.svc.Files.Link(&f.File),
	}
	choice, err := ui.folderChoice(v, f.Project, f.Folder, "")
	p.Fields = append(p.Fields, choice)
	return p, f, err
}

// fileInPlace looks up a file that the visitor may change, with the folder that it is in.
func (ui *UI) fileInPlace(v *request, item string) (f files.FileView, view files.View, err error) {
	if f, err = ui.svc.Files.Get(v.Actor, item); err != nil {
		return f, view, err
	}
	if !f.CanChange {
		return f, view, errNotAllowed
	}
	if f.Folder == "" {
		view, err = ui.svc.Files.List(v.Actor, f.Project)
	} else {
		view, err = ui.svc.Files.ListFolder(v.Actor, f.Folder)
	}
	return f, view, err
}

func (ui *UI) showChangeFile(v *request) error {
	p, _, err := ui.changeFileForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// changeFile changes what is told of a file, and its content where one was chosen.
func (ui *UI) changeFile(v *request) error {
	p, f, err := ui.changeFileForm(v)
	if err != nil {
		return err
	}
	up, fields, err := ui.replacement(v, f.ID)
	defer func() { up.Close() }() // what came of a content that didn't come whole, too
	if err != nil && fields == nil {
		return p.sendBack(v, err)
	}
	if tokenErr := v.checkToken(fields); tokenErr != nil {
		return tokenErr
	}
	in := p.read(func(name string) string { return fields[name] })
	if err == nil {
		_, err = ui.svc.Files.Change(v.UserContext(), v.Actor, f.ID, in)
	}
	if err == nil && up != nil {
		_, err = up.Replace(v.UserContext(), f.ID)
	}
	if err != nil {
		return p.sendBack(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "File saved."})
	return v.Redirect(folderURL(f.Project, in.Folder))
}

// replacement reads the form, and new content for the file if there is any. The upload is the caller's to close.
func (ui *UI) replacement(v *request, file string) (up *files.Upload, fields map[string]string, err error) {
	if !incoming.IsForm(v.Ctx) {
		return nil, nil, incoming.Error(fiber.StatusUnsupportedMediaType, "The form data is invalid. Reload the page "+
			"and try again.")
	}
	var before map[string]string
	fields, err = incoming.Form(v.Ctx, func(sofar map[string]string, f incoming.File) error {
		before = sofar
		if err := v.checkToken(sofar); err != nil {
			return err
		}
		if up == nil {
			if up, err = ui.svc.Files.BeginReplacement(v.UserContext(), v.Actor, file); err != nil {
				return err
			}
		}
		return up.Take(v.UserContext(), f, f.Name, f.ContentType)
	})
	if err != nil {
		fields = before // what was entered is shown again
	}
	return up, fields, err
}

// deleteFolderPage asks whether to delete a folder, and lists what goes with it.
type deleteFolderPage struct {
	frame
	Trail          []crumb
	Name           string
	Action, Cancel string
	// Paths is all that goes with it, Left how many more there are than are listed.
	Paths []string
	Left  int
	// Seen stands for all of them.
	Seen string
	// Foreign says that the visitor may not delete all of it.
	Foreign bool
}

// maxPaths bounds the list of what goes with a folder.
const maxPaths = 500

var deleteFolderTemplate = parse("folder_delete.html")

// Render writes the page.
func (p deleteFolderPage) Render(w io.Writer) error { return deleteFolderTemplate.Execute(w, p) }

func (ui *UI) showDeleteFile(v *request) error {
	item, err := id(v.Ctx, "item")
	if err != nil {
		return err
	}
	f, _, err := ui.fileInPlace(v, item)
	if err != nil {
		return err
	}
	return ui.ask(v, fileQuestion(f.Name), folderURL(f.Project, f.Folder))
}

func fileQuestion(name string) msg.Text {
	return msg.New("Delete the file %s? This cannot be undone. Apps that download it will no longer find it.", name)
}

func (ui *UI) deleteFile(v *request) error {
	item, err := id(v.Ctx, "item")
	if err != nil {
		return err
	}
	f, err := ui.svc.Files.Get(v.Actor, item)
	if err != nil {
		return err
	}
	if err := ui.svc.Files.Remove(v.UserContext(), v.Actor, item); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("File %s deleted.", f.Name)})
	return v.Redirect(folderURL(f.Project, f.Folder))
}

func (ui *UI) showDeleteFolder(v *request) error {
	item, err := id(v.Ctx, "item")
	if err != nil {
		return err
	}
	d, err := ui.svc.Files.FolderContents(v.Actor, item)
	if err != nil {
		return err
	}
	view, err := ui.svc.Files.ListFolder(v.Actor, item)
	if err != nil {
		return err
	}
	p := deleteFolderPage{
		frame:   ui.frame(v, "Delete folder"),
		Trail:   filesTrail(&view.Project, view.Path),
		Name:    d.Name,
		Action:  v.Path(),
		Cancel:  folderURL(d.Project, d.Parent),
		Paths:   d.Paths,
		Seen:    d.Seen,
		Foreign: d.Foreign,
	}
	if len(p.Paths) > maxPaths {
		p.Paths, p.Left = p.Paths[:maxPaths], len(p.Paths)-maxPaths
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) deleteFolder(v *request) error {
	item, err := id(v.Ctx, "item")
	if err != nil {
		return err
	}
	d, err := ui.svc.Files.Folder(v.Actor, item)
	if err != nil {
		return err
	}
	err = ui.svc.Files.RemoveFolder(v.UserContext(), v.Actor, item, v.FormValue("seen"))
	if fault.CodeOf(err) == fault.Conflict {
		_, message := answer(err)
		ui.setFlash(v.Ctx, flash{Bad: true, Text: message})
		return v.Redirect(v.Path())
	}
	if err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("Folder %s deleted.", d.Name)})
	return v.Redirect(folderURL(d.Project, d.Parent))
}
