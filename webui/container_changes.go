package webui

import (
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/deploy"
)

const diffPath = "/containers/diff/"

// These limit the files and the packages of a comparison, and of the diff page.
const (
	shownChanges     = 20
	shownDiffChanges = 500
)

// codeChanges are the first files and packages in which two revisions differ.
type codeChanges struct {
	// Href is the URL of the diff page.
	Href                    string
	Files                   []changedFile
	Packages                []deploy.PackageChange
	MoreFiles, MorePackages int
	Warnings                []msg.Text
}

// Any reports whether there is anything to show.
func (c codeChanges) Any() bool { return len(c.Files)+len(c.Packages)+len(c.Warnings) > 0 }

type changedFile struct {
	deploy.FileChange
	// Href is the URL of the diff of this file alone.
	Href  string
	Lines []diffLine
}

// diffLine is a line of a unified diff. Text starts with its sign.
type diffLine struct {
	Text                 string
	Added, Removed, Hunk bool
}

func codeChangesOf(container string, c deploy.Changes, limit int) codeChanges {
	out := codeChanges{
		Href:     fmt.Sprintf("%s%s?from=%d&to=%d", diffPath, container, c.From, c.To),
		Packages: c.Packages[:min(limit, len(c.Packages))],
		Warnings: c.Warnings,
	}
	for _, f := range c.Files[:min(limit, len(c.Files))] {
		file := changedFile{FileChange: f, Href: out.Href + "&path=" + url.QueryEscape(f.Path)}
		for line := range strings.Lines(f.Diff) {
			file.Lines = append(file.Lines, diffLine{
				Text:    strings.TrimSuffix(line, "\n"),
				Added:   line[0] == '+',
				Removed: line[0] == '-',
				Hunk:    line[0] == '@' || line[0] == '\\',
			})
		}
		out.Files = append(out.Files, file)
	}
	out.MoreFiles, out.MorePackages = c.FileCount-len(out.Files), c.PackageCount-len(out.Packages)
	return out
}

// diffPage shows the changes between two revisions with the diffs of text files.
type diffPage struct {
	appFrame
	comparison
	Message string
	// Path is set if the page shows only that file.
	Path string
}

var diffTemplate = parse("diff.html", "detail_frame.html", "versions.html")

// Render writes the page.
func (p diffPage) Render(w io.Writer) error { return diffTemplate.Execute(w, p) }

func (ui *UI) showDiff(v *request) error {
	view, err := ui.codeOwner(v)
	if err != nil {
		ui.noteDenial(v, apps.CodeDownload, err)
		return err
	}
	from, badFrom := strconv.ParseUint(v.Query("from", "0"), 10, 63)
	to, badTo := strconv.ParseUint(v.Query("to", "0"), 10, 63)
	if badFrom != nil || badTo != nil {
		return state.ErrNoRevision
	}
	p := diffPage{Path: v.Query("path")}
	changes, err := ui.svc.Deploy.Diff(v.UserContext(), v.Actor, view.Container.ID, from, to, p.Path)
	if err != nil {
		return err
	}
	all, err := ui.svc.Apps.History(v.Actor, view.Container.ID)
	if err != nil {
		return err
	}
	if p.To = changes.To; changes.From != 0 {
		p.comparison = compare(changes.From, changes.To, all.Differences(changes.From, changes.To))
	}
	revision, _ := all.Version(changes.To)
	p.Message, p.Code = revision.Message, codeChangesOf(view.Container.ID, changes, shownDiffChanges)
	if p.appFrame, err = ui.appFrame(v, view, revisionsPath); err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// compareAll is compare with the changed files and packages.
func (ui *UI) compareAll(v *request, container string, from, to uint64, list []apps.Difference) (comparison, error) {
	c := compare(from, to, list)
	changes, err := ui.svc.Deploy.Compare(v.UserContext(), v.Actor, container, from, to)
	c.Code = codeChangesOf(container, changes, shownChanges)
	return c, err
}

// messageField asks for the message of the revision that a form creates.
func messageField(value string) field {
	return field{
		Name:  apps.FieldMessage,
		Label: "Revision message",
		Value: value,
		Max:   apps.MaxMessage,
		Help:  "Optional description of the change, which is shown under Revisions.",
	}
}
