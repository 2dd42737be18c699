package webui

import (
	"io"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/service/projects"
)

const quotasPath = "/kioscadmin/overview/quotas"

func (ui *UI) registerQuotas(app *fiber.App) {
	app.Get(quotasPath, ui.page(ui.adminQuotas))
	app.Get("/kioscadmin/quota/:project", ui.page(ui.showQuota))
	app.Post("/kioscadmin/quota/:project", ui.page(ui.setQuota))
}

// shareView is how much of something is used, for people.
type shareView struct {
	Label, Used, Limit msg.Text // Limit is empty where there is none
	// Percent of the limit, 100 at most.
	Percent int
	Full    bool
}

func sharesOf(v projects.QuotaView) []shareView {
	one := func(label msg.Text, s projects.Share, text func(int64) msg.Text) shareView {
		out := shareView{Label: label, Used: text(s.Used)}
		if s.Limit == nil {
			return out
		}
		out.Limit, out.Full = text(*s.Limit), s.Used >= *s.Limit
		if out.Percent = 100; *s.Limit > 0 {
			out.Percent = int(min(100, s.Used*100 / *s.Limit))
		}
		return out
	}
	count := func(n int64) msg.Text { return msg.Verbatim(strconv.FormatInt(n, 10)) }
	cpus := func(milli int64) msg.Text { return msg.Number(human.CPUs(milli)) }
	return []shareView{one("Running instances", v.Running, count), one("CPUs", v.CPUs, cpus),
		one("Memory", v.Memory, msg.Bytes),
		one("Small files", v.Files, msg.Bytes), one("Images and code", v.Images, msg.Bytes)}
}

// limited are the shares that have a limit.
func limited(v projects.QuotaView) (some []shareView) {
	for _, s := range sharesOf(v) {
		if s.Limit != "" {
			some = append(some, s)
		}
	}
	return some
}

// quotaRow is a project in the list of quotas.
type quotaRow struct {
	Name   string // part of its address
	Title  msg.Text
	Shares []shareView
	// Volume and Layer describe the size limits.
	Volume, Layer msg.Text
}

func sizeLimitText(l state.SizeLimit) msg.Text {
	switch {
	case l.Default > 0 && l.Max > 0:
		return msg.New("%s, at most %s", msg.Bytes(l.Default), msg.Bytes(l.Max))
	case l.Max > 0:
		return msg.New("at most %s", msg.Bytes(l.Max))
	case l.Default > 0:
		return msg.Bytes(l.Default)
	}
	return msg.Verbatim("–")
}

type adminQuotasPage struct {
	adminFrame
	Rows  []quotaRow
	Pager pager
}

type quotaPage struct {
	adminFrame
	Name   string
	Fields []field
	Error  msg.Text
}

var (
	adminQuotasTemplate = parse("admin_quotas.html", "admin.html")
	quotaTemplate       = parse("quota.html", "admin.html")
)

// Render writes the page.
func (p adminQuotasPage) Render(w io.Writer) error { return adminQuotasTemplate.Execute(w, p) }

// Render writes the page.
func (p quotaPage) Render(w io.Writer) error { return quotaTemplate.Execute(w, p) }

func (ui *UI) adminQuotas(v *request) error {
	p, q := adminQuotasPage{adminFrame: ui.adminFrame(v, "quotas")}, queryOf(v).findingBy("Project")
	all, err := ui.svc.Projects.QuotaPage(v.Actor, func(all []projects.Ref) []projects.Ref {
		all, p.Pager = pageOf(q, quotasPath, all, func(r projects.Ref) []string { return []string{r.Title} })
		return all
	})
	if err != nil {
		return err
	}
	for _, q := range all {
		row := quotaRow{Name: q.Project, Title: q.Title, Shares: sharesOf(q)}
		row.Volume, row.Layer = sizeLimitText(q.Volume), sizeLimitText(q.Layer)
		if q.Project == "" {
			row.Name, row.Title = projects.SiteName, q.Title
		}
		p.Rows = append(p.Rows, row)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// quotaPage makes the form for the project, or site, of the address.
func (ui *UI) quotaPage(v *request) (p quotaPage, project string, err error) {
	p = quotaPage{Name: projects.SiteName}
	var q projects.QuotaView
	if v.Params("project") == projects.SiteName {
		q, err = ui.svc.Projects.SiteQuota(v.Actor)
	} else if project, err = id(v.Ctx, "project"); err == nil {
		p.Name = project
		if _, err = ui.svc.Projects.SiteQuota(v.Actor); err == nil { // for administrators only
			q, err = ui.svc.Projects.Quota(v.Actor, project)
		}
	}
	if err != nil {
		return p, project, err
	}
	title := msg.New("Quota of %s", q.Title)
	if project == "" {
		title = "Quota of the whole site"
	}
	p.adminFrame = ui.adminSubpage(v, "quotas", title)
	limit := func(name string, label msg.Text, s shareView, help msg.Text) field {
		return field{Name: name, Label: label, Value: s.Limit.String(), Max: 32,
			Help: msg.New("%s Used: %s.", help, s.Used)}
	}
	size := func(name string, label msg.Text, bytes int64, help msg.Text) field {
		f := field{Name: name, Label: label, Max: 32, Help: help}
		if project != "" {
			f.Help = msg.Join(" ", help, "Leave empty to use the site's value.")
		}
		if bytes > 0 {
			f.Value = spec.FormatSize(bytes)
		}
		return f
	}
	const byDefault, most msg.Text = "Optional size, such as 10 GiB, for apps that set no limit.",
		"Optional size that no app's limit can exceed."
	cpuDefault := size("cpu_default", "Default CPU limit", 0,
		"Optional limit for apps that set none; under a CPU quota, the built-in default is at most 1.")
	if q.Defaults.MilliCPUs > 0 {
		cpuDefault.Value = spec.FormatCPUs(q.Defaults.MilliCPUs)
	}
	shares := sharesOf(q)
	p.Fields = []field{
		limit("running", "Running instances", shares[0], "Includes instances that are starting; leave empty for no "+
			"quota."),
		limit("cpus", "CPUs", shares[1], "Total CPU limit of running instances. An instance without a limit counts "+
			"with its reservation, and one with neither gets the default limit."),
		limit("memory", "Memory", shares[2], "Total memory, counted like CPUs, such as 32 GiB."),
		limit("files", "Small files", shares[3], "Total size of all small files, such as 100 MiB."),
		limit("images", "Images and code", shares[4],
			"The uncompressed size of all pushed images and code, such as 20 GiB."),
		size("volume_default", "Default volume limit", q.Volume.Default, byDefault),
		size("volume_max", "Maximum volume limit", q.Volume.Max, most),
		size("layer_default", "Default writable layer limit", q.Layer.Default, byDefault),
		size("layer_max", "Maximum writable layer limit", q.Layer.Max, most),
		cpuDefault,
		size("memory_default", "Default memory limit", q.Defaults.MemoryBytes,
			"Optional limit for apps that set none; under a memory quota, the built-in default is at most 2 GiB."),
	}
	return p, project, nil
}

func (ui *UI) showQuota(v *request) error {
	p, _, err := ui.quotaPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) setQuota(v *request) error {
	p, project, err := ui.quotaPage(v)
	if err != nil {
		return err
	}
	var texts [11]string
	for i := range p.Fields {
		p.Fields[i].Value = strings.Clone(v.FormValue(p.Fields[i].Name))
		if texts[i] = strings.TrimSpace(p.Fields[i].Value); texts[i] == "" {
			texts[i] = spec.NoQuota
		}
	}
	change, err := spec.QuotaText{
		Running:       texts[0],
		CPUs:          texts[1],
		Memory:        texts[2],
		Files:         texts[3],
		Images:        texts[4],
		VolumeDefault: texts[5],
		VolumeMax:     texts[6],
		LayerDefault:  texts[7],
		LayerMax:      texts[8],
		CPUDefault:    texts[9],
		MemoryDefault: texts[10],
	}.Parse()
	if err == nil {
		_, err = ui.svc.Projects.SetQuota(v.UserContext(), v.Actor, project, change)
	}
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show || fault.CodeOf(err) != fault.Invalid && fault.CodeOf(err) != fault.Unavailable {
			return err
		}
		p.Error = message
		for i := range p.Fields {
			p.Fields[i].Errors = fields[p.Fields[i].Name]
		}
		return render(v.Ctx, status, p)
	}
	ui.setFlash(v.Ctx, flash{Text: "The quota was saved."})
	return v.Redirect(quotasPath)
}
