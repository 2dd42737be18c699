package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/web/download"
)

const codePath = "/containers/code/"

// shownCodeFiles limits the rows of the Code tab.
const shownCodeFiles = 200

// codePage is the tab with the deployed files.
type codePage struct {
	appFrame
	// Drop is nil for users who cannot deploy.
	Drop *dropZone
	// Summary is empty if no code is deployed, or if Problem says why it cannot be read.
	Summary, Problem msg.Text
	Files            []codeFile
	More             int
}

type codeFile struct {
	Path string
	Size msg.Text
}

var codeTemplate = parse("detail_frame.html", "detail_code.html", "drop.html")

// Render writes the page.
func (p codePage) Render(w io.Writer) error { return codeTemplate.Execute(w, p) }

func codeSize(index bundle.Index) msg.Text {
	files, size := index.Count()
	return msg.New("%s (%s)", msg.Plural(files, "%d file", "%d files"), msg.Bytes(size))
}

func (ui *UI) codeOwner(v *request) (view apps.ContainerView, err error) {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return view, err
	}
	if view, err = ui.svc.Apps.Container(v.Actor, container); err == nil && !view.Rights[auth.ViewLogs] {
		err = ui.notAllowed(v, view.Project, auth.ViewLogs)
	}
	return view, err
}

func (ui *UI) showCode(v *request) error {
	view, err := ui.codeOwner(v)
	if err != nil {
		return err
	}
	var p codePage
	if p.appFrame, err = ui.appFrame(v, view, codePath); err != nil {
		return err
	}
	if view.Page().CanEdit {
		p.Drop = &dropZone{p.CSRF, view.Project, view.ID}
	}
	if view.Spec().Bundle == "" {
		return render(v.Ctx, fiber.StatusOK, p)
	}
	code, err := ui.svc.Bundles.Code(v.UserContext(), v.Actor, view.Project, view.Spec().Bundle)
	if fault.CodeOf(err) == fault.Internal && err != nil {
		return err
	} else if err != nil { // a new deployment may be the remedy
		p.Problem = msg.OfError(err)
		return render(v.Ctx, fiber.StatusOK, p)
	}
	p.Summary = codeSize(code.Entries)
	for _, f := range code.Entries {
		switch {
		case f.Dir:
		case len(p.Files) == shownCodeFiles:
			p.More++
		case f.Link != "":
			p.Files = append(p.Files, codeFile{f.Path, "link"})
		default:
			p.Files = append(p.Files, codeFile{f.Path, msg.Bytes(f.Size)})
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) downloadCode(v *request) error {
	view, err := ui.codeOwner(v)
	if err != nil {
		ui.noteDenial(v, apps.CodeDownload, err)
		return err
	}
	body, err := ui.svc.Bundles.Download(v.UserContext(), v.Actor, view.Project, view.Spec().Bundle)
	if err != nil {
		return err
	}
	return download.Send(v.Ctx, view.Spec().Title+".zip", "application/zip", body)
}
