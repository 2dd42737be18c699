package api

import (
	"cmp"
	"encoding/json"
	"math"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/projects"
)

// registerQuotas adds the addresses of quotas. The original has none.
func (a *API) registerQuotas(api fiber.Router) {
	a.route(api, "/quota/site", containerMedia,
		methods{fiber.MethodGet: a.showSiteQuota, fiber.MethodPatch: a.changeSiteQuota}).
		get(about{summary: "Show the site quota", right: auth.Administer, out: client.Quota{}}).
		patch(about{
			summary: "Update the site quota",
			right:   auth.Administer,
			in:      client.QuotaInput{},
			out:     client.Quota{},
		})
	a.route(api, "/quota/list", containerMedia, reading(answer(a.listQuotas))).
		get(about{
			summary: "List the quotas of the site and of all projects",
			right:   auth.Administer,
			out:     []client.Quota{},
		})
	a.route(api, "/quota/:project<guid>", containerMedia,
		methods{fiber.MethodGet: a.showQuota, fiber.MethodPatch: a.changeQuota}).
		get(about{
			summary: "Show a project's quota and usage",
			right:   auth.ViewContainer,
			out:     client.Quota{},
		}).
		patch(about{
			summary: "Update a project's quota",
			right:   auth.Administer,
			in:      client.QuotaInput{},
			out:     client.Quota{},
		})
}

func quotaAnswer(c *fiber.Ctx, v projects.QuotaView) error {
	return render(c, fiber.StatusOK, asQuota(v))
}

func asQuota(v projects.QuotaView) client.Quota {
	share := func(s projects.Share, unit float64) client.QuotaUsage {
		out := client.QuotaUsage{Used: float64(s.Used) / unit}
		if s.Limit != nil {
			limit := float64(*s.Limit) / unit
			out.Limit = &limit
		}
		return out
	}
	size := func(bytes int64) *int64 {
		if bytes == 0 {
			return nil
		}
		return &bytes
	}
	var cpuDefault *float64
	if v.Defaults.MilliCPUs > 0 {
		cpuDefault = new(float64(v.Defaults.MilliCPUs) / 1000)
	}
	return client.Quota{
		Project: orNull(v.Project),
		Title:   v.Title.String(),
		Running: share(v.Running, 1),
		CPUs:    share(v.CPUs, 1000),
		Memory:  share(v.Memory, 1),
		Files:   share(v.Files, 1),
		Images:  share(v.Images, 1),

		VolumeDefault: size(v.Volume.Default),
		VolumeMax:     size(v.Volume.Max),
		LayerDefault:  size(v.Layer.Default),
		LayerMax:      size(v.Layer.Max),
		CPUDefault:    cpuDefault,
		MemoryDefault: size(v.Defaults.MemoryBytes),
	}
}

func (a *API) listQuotas(_ *fiber.Ctx, actor auth.Actor) ([]client.Quota, error) {
	views, err := a.service.Projects.Quotas(actor)
	all := []client.Quota{}
	for _, v := range views {
		all = append(all, asQuota(v))
	}
	return all, err
}

func (a *API) showSiteQuota(c *fiber.Ctx, actor auth.Actor) error {
	v, err := a.service.Projects.SiteQuota(actor)
	if err != nil {
		return err
	}
	return quotaAnswer(c, v)
}

func (a *API) showQuota(c *fiber.Ctx, actor auth.Actor) error {
	v, err := a.service.Projects.Quota(actor, id(c, "project"))
	if err != nil {
		return err
	}
	return quotaAnswer(c, v)
}

func (a *API) changeSiteQuota(c *fiber.Ctx, actor auth.Actor) error {
	return a.setQuota(c, actor, "")
}

func (a *API) changeQuota(c *fiber.Ctx, actor auth.Actor) error {
	return a.setQuota(c, actor, id(c, "project"))
}

func (a *API) setQuota(c *fiber.Ctx, actor auth.Actor, project string) error {
	change, err := read(c, func(in *input) spec.QuotaChange {
		return spec.QuotaChange{
			Running:     in.limit("running", 1, notation.Integer[int64]),
			MilliCPUs:   in.limit("cpus", 1000, notation.CPUs),
			MemoryBytes: in.limit("memory", 1, notation.Memory),
			FileBytes:   in.limit("files", 1, notation.Size),
			ImageBytes:  in.limit("images", 1, notation.Size),

			VolumeDefault: in.limit("volume_default", 1, notation.Memory),
			VolumeMax:     in.limit("volume_max", 1, notation.Memory),
			LayerDefault:  in.limit("layer_default", 1, notation.Memory),
			LayerMax:      in.limit("layer_max", 1, notation.Memory),
			CPUDefault:    in.limit("cpu_default", 1000, notation.CPUs),
			MemoryDefault: in.limit("memory_default", 1, notation.Memory),
		}
	})
	if err != nil {
		return err
	}
	v, err := a.service.Projects.SetQuota(c.UserContext(), actor, project, change)
	if err != nil {
		return err
	}
	return quotaAnswer(c, v)
}

// limit is nil for a missing field, and a pointer to nil for null.
func (in *input) limit(field string, unit float64, parse func(string) (int64, error)) **int64 {
	raw, given := in.field(field)
	if !given {
		return nil
	}
	var limit *int64
	if isNull(raw) {
		return &limit
	}
	const expected = "Enter a number of 0 or higher, or null for no quota."
	if text := ""; json.Unmarshal(raw, &text) == nil {
		n, err := parse(text)
		if err != nil || n < 0 || n > spec.MaxQuota {
			in.fault(field, notation.Explain(cmp.Or(err, notation.ErrSyntax), msg.Verbatim(expected)).String())
		}
		return new(&n)
	}
	var n float64
	if json.Unmarshal(raw, &n) != nil || n < 0 || n*unit > spec.MaxQuota || unit == 1 && n != math.Trunc(n) {
		in.fault(field, expected)
	}
	whole := int64(math.Round(n * unit))
	limit = &whole
	return &limit
}
