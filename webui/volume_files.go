package webui

import (
	"io"
	"net/url"
	"path"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/volumes"
)

const (
	filesPerPage = 100
	// maxFolderLinks limits the links to parent folders, each of which repeats the path.
	maxFolderLinks = 16
)

func (ui *UI) registerVolumeFiles(app *fiber.App) {
	const page = "/volumes/files" + volumeParams
	app.Get(page, ui.page(ui.browsing(ui.volumeFiles)))
	for name, h := range map[string]fiber.Handler{
		"download":     ui.page(ui.browsing(ui.downloadFromVolume)),
		"restore-path": ui.page(ui.browsing(ui.restoreVolumePath)),
		"upload":       ui.uploading(closing(ui.browsing(ui.uploadToVolume))),
	} {
		app.Get("/volumes/"+name+volumeParams, ui.page(ui.buttonOn(page)))
		app.Post("/volumes/"+name+volumeParams, h)
	}
}

// fileLocation is the path in a volume or a snapshot that a URL's query selects.
type fileLocation struct {
	volume         *volumes.Volume
	path, snapshot string
	seal           auth.URLSeal
}

// browsing resolves the URL for a handler of the file browser.
func (ui *UI) browsing(h func(*request, fileLocation) error) handler {
	return func(v *request) error {
		ref, err := volumeRef(v)
		if err != nil {
			return err
		}
		view, err := ui.svc.Volumes.Get(v.Actor, ref)
		if err != nil {
			return err
		}
		at := fileLocation{&view, strings.Clone(v.Query("path")), strings.Clone(v.Query("snapshot")),
			auth.NewURLSeal(v.Session)}
		if sealed, valid := v.Query("at"), true; sealed != "" {
			if at.path, valid = at.seal.Open(sealed); !valid {
				ui.setFlash(v.Ctx, flash{Bad: true, Text: "The link is from an earlier session. Select the " +
					"folder again."})
				return v.Redirect(at.url("files"))
			}
		}
		return h(v, at)
	}
}

func (l fileLocation) to(path string) fileLocation {
	l.path = path
	return l
}

func (l fileLocation) parent() fileLocation {
	folder, _ := path.Split(l.path)
	return l.to(strings.TrimSuffix(folder, "/"))
}

// query encrypts the path of a personal volume, because administrators can read the logs of reverse proxies.
func (l fileLocation) query() url.Values {
	query := make(url.Values)
	if l.snapshot != "" {
		query.Set("snapshot", l.snapshot)
	}
	if l.path != "" && l.volume.Personal() {
		query.Set("at", l.seal.Seal(l.path))
	} else if l.path != "" {
		query.Set("path", l.path)
	}
	return query
}

// url returns the URL of the page or an action. more are further keys and values of its query.
func (l fileLocation) url(action string, more ...string) string {
	query := l.query()
	for i := 0; i < len(more); i += 2 {
		query.Set(more[i], more[i+1])
	}
	return strings.TrimSuffix("/volumes/"+action+"/"+volumePath(l.volume.VolumeRef)+"?"+query.Encode(), "?")
}

type volumeFilesPage struct {
	frame
	Trail []crumb
	Name  string
	// Folders lead from the top of the volume to the folder, which is the last one.
	Folders []crumb
	// Action and Keep are the URL and the hidden fields of the form that selects one of the Snapshots.
	Action    string
	Keep      url.Values
	Snapshots []option
	Snapshot  *snapshotRow // nil for the current files
	Problem   msg.Text
	Rows      []volumeFileRow
	Pages     volumeFilePages
	// Download and Upload are the URLs of the folder's actions, if they are offered.
	Download, Upload string
	SnapshotsOff     bool
}

type volumeFilePages struct {
	Needed        bool
	From, To, All int
	Before, After string
}

// volumeFileRow has the URLs of the actions that are offered.
type volumeFileRow struct {
	Name, Icon                             string
	Size                                   msg.Text
	Modified                               when
	Open, Download, Restore, RestoreBeside string
}

var volumeFilesTemplate = parse("volume_files.html")

// Render writes the page.
func (p volumeFilesPage) Render(w io.Writer) error { return volumeFilesTemplate.Execute(w, p) }

func (ui *UI) volumeFiles(v *request, at fileLocation) error {
	offset := max(0, v.QueryInt("offset"))
	files, err := ui.svc.Volumes.Files(ui.done, v.Actor, at.volume.VolumeRef,
		client.VolumeFilesInput{Path: at.path, Snapshot: at.snapshot, Offset: offset, Limit: filesPerPage})
	status, problem := fiber.StatusOK, msg.Text("")
	switch {
	case err == nil && files.Type != client.FileFolder:
		return v.Redirect(at.to(files.Path).parent().url("files"))
	case err == nil:
		at.path = files.Path
	case fileProblem(err) == "":
		return err
	default: // the page still leads to other folders and snapshots
		status, problem = answer(err)
	}
	p := ui.describeFolder(v, at)
	if p.Problem = problem; err != nil {
		return render(v.Ctx, status, p)
	}
	writable := offered(at.volume).Import && offered(at.volume).Export
	if p.Download = at.url("download"); writable && at.snapshot == "" {
		p.Upload = at.url("upload")
	}
	for _, f := range files.Entries {
		p.Rows = append(p.Rows, ui.volumeFileRow(at.to(f.Path), &f, writable))
	}
	p.Pages = volumeFilePages{
		Needed: offset > 0 || files.NextOffset != nil,
		From:   min(offset, files.Total-1) + 1,
		To:     min(offset, files.Total) + len(files.Entries),
		All:    files.Total,
	}
	if offset > 0 {
		p.Pages.Before = at.url("files", "offset", strconv.Itoa(max(0, min(offset, files.Total)-filesPerPage)))
	}
	if files.NextOffset != nil {
		p.Pages.After = at.url("files", "offset", strconv.Itoa(*files.NextOffset))
	}
	return render(v.Ctx, status, p)
}

// describeFolder fills the parts of the page that need no listing.
func (ui *UI) describeFolder(v *request, at fileLocation) volumeFilesPage {
	name := at.volume.Pattern()
	p := volumeFilesPage{
		frame:        ui.frame(v, "Files"),
		Trail:        append(ui.volumeTrail(v), crumb{msg.Verbatim(name), volumeURL(at.volume.VolumeRef)}),
		Name:         name,
		Folders:      []crumb{{msg.Verbatim(name), at.to("").url("files")}},
		Action:       "/volumes/files/" + volumePath(at.volume.VolumeRef),
		Keep:         at.query(),
		SnapshotsOff: at.volume.SnapshotsOff,
	}
	p.Keep.Del("snapshot")
	names := strings.FieldsFunc(at.path, func(r rune) bool { return r == '/' })
	for i := max(0, len(names)-maxFolderLinks); i < len(names); i++ {
		p.Folders = append(p.Folders, crumb{msg.Verbatim(names[i]), at.to(strings.Join(names[:i+1], "/")).url("files")})
	}
	for _, s := range at.volume.Snapshots {
		row := ui.snapshotRow(at.volume, &s)
		label := msg.New("%s: %s (%s)", msg.Moment(s.Time), row.Reason, row.Short)
		p.Snapshots = append(p.Snapshots, option{s.ID, label})
		if at.snapshot != "" && strings.HasPrefix(s.ID, at.snapshot) {
			p.Snapshot = &row
		}
	}
	return p
}

func (ui *UI) volumeFileRow(at fileLocation, f *client.VolumeFile, writable bool) volumeFileRow {
	row := volumeFileRow{Name: f.Name, Icon: "file-earmark", Modified: ui.moment(f.Modified)}
	switch f.Type {
	case client.FileRegular:
		row.Size, row.Download = msg.Bytes(f.Size), at.url("download")
	case client.FileFolder:
		row.Icon, row.Size, row.Open, row.Download = "folder", "Folder", at.url("files"), at.url("download")
	case client.FileLink:
		row.Icon, row.Size = "folder-symlink", "Symbolic link"
	default:
		row.Size, writable = "Special file", false
	}
	if writable && at.snapshot != "" {
		row.Restore = at.url("restore-path", "replace", "true")
		row.RestoreBeside = at.url("restore-path", "beside", "true")
	}
	return row
}

// fileProblem returns the message of an error that the file browser shows itself, or else "".
func fileProblem(err error) (text msg.Text) {
	switch fault.CodeOf(err) {
	case fault.NotFound, fault.Conflict, fault.Invalid, fault.NoRoom, fault.TooMany, fault.Unavailable:
		_, text = answer(err)
	}
	return text
}
