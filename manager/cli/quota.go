package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

func newQuota() *cobra.Command {
	cmd := &cobra.Command{Use: "quota", Short: "Manage project and site quotas"}
	cmd.AddCommand(newQuotaList(), newQuotaSet())
	return cmd
}

const quotaHead = "PROJECT | UUID | RUNNING | CPUS | MEMORY | SMALL FILES | IMAGES | EACH VOLUME | EACH LAYER"

func newQuotaList() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "ls", Short: "List quotas and their usage",
		Long: "Lists the quotas and usage of the site and each project: running or starting instances, their CPU " +
			"and memory limits, small files, pushed images and code. With --json, sizes are in bytes.",
		Example: "  kiosc quota ls",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, showQuotas)(admin.Quotas(cmd.Context()))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

// usageText is what is used, of what there is.
func usageText(s client.QuotaUsage, of func(float64) string) string {
	if s.Limit == nil {
		return of(s.Used)
	}
	return of(s.Used) + " of " + of(*s.Limit)
}

// defaultText follows the usage of a resource that has a default limit.
func defaultText[N int64 | float64](limit *N, of func(float64) string) string {
	if limit == nil {
		return ""
	}
	return ", default " + of(float64(*limit))
}

func sizeLimitText(byDefault, most *int64) string {
	var parts []string
	if byDefault != nil {
		parts = append(parts, human.Bytes(*byDefault))
	}
	if most != nil {
		parts = append(parts, "max. "+human.Bytes(*most))
	}
	return orDash(strings.Join(parts, ", "))
}

func showQuotas(w io.Writer, all []client.Quota) error {
	number := func(n float64) string { return fmt.Sprint(n) }
	var rows [][]string
	for _, q := range all {
		rows = append(rows, []string{
			q.Title,
			orDash(orEmpty(q.Project)),
			usageText(q.Running, number),
			usageText(q.CPUs, number) + defaultText(q.CPUDefault, number),
			usageText(q.Memory, human.Bytes[float64]) + defaultText(q.MemoryDefault, human.Bytes[float64]),
			usageText(q.Files, human.Bytes[float64]),
			usageText(q.Images, human.Bytes[float64]),
			sizeLimitText(q.VolumeDefault, q.VolumeMax),
			sizeLimitText(q.LayerDefault, q.LayerMax),
		})
	}
	return table(w, quotaHead, rows)
}

func newQuotaSet() *cobra.Command {
	var admin connection
	var in spec.QuotaText
	cmd := &cobra.Command{
		Use: "set PROJECT|site", Short: "Set the quotas of a project or the site",
		Long: "Changes the specified quotas of a project or the whole site. Use \"none\" to remove a quota. " +
			"Instances that are already running are not stopped.\n\n" +
			"An instance counts from its start request until it has stopped. CPU and memory quotas count its limits, " +
			"or its reservations if it has no limits. An instance with neither gets a default limit, which is lowered " +
			"to fit the quota. Size limits apply to each volume and each writable layer. A project's default and " +
			"size limits override the site's.",
		Example: "  kiosc quota set Mice --running 10 --memory 32g\n  kiosc quota set site --cpus 64 --files 500m\n  " +
			"kiosc quota set Mice --running none\n  kiosc quota set site --volume-default 10g --volume-max 100g",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := in.Parse()
			if err != nil {
				return inOneLine(err)
			}
			show := output(cmd, &admin, func(w io.Writer, q client.Quota) error {
				return showQuotas(w, []client.Quota{q})
			})
			if args[0] == "site" {
				return show(admin.UpdateSiteQuota(cmd.Context(), limits(change)))
			}
			p, err := admin.findProject(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return show(admin.UpdateProjectQuota(cmd.Context(), p.UUID, limits(change)))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().StringVar(&in.Running, "running", "", "maximum number of running instances, or none")
	cmd.Flags().StringVar(&in.CPUs, "cpus", "", "maximum total CPUs, such as 2.5, or none")
	cmd.Flags().StringVar(&in.Memory, "memory", "", "maximum total memory, such as 8g, or none")
	cmd.Flags().StringVar(&in.CPUDefault, "cpu-default", "", "default CPU limit of an instance, or none")
	cmd.Flags().StringVar(&in.MemoryDefault, "memory-default", "", "default memory limit of an instance, or none")
	cmd.Flags().StringVar(&in.Files, "files", "", "maximum total size of small files, such as 100m, or none")
	cmd.Flags().StringVar(&in.Images, "images", "",
		"maximum total size of pushed images and code, such as 20g, or none")
	cmd.Flags().StringVar(&in.VolumeDefault, "volume-default", "", "default size limit of a volume, or none")
	cmd.Flags().StringVar(&in.VolumeMax, "volume-max", "", "maximum size limit of a volume, or none")
	cmd.Flags().StringVar(&in.LayerDefault, "layer-default", "", "default size limit of a writable layer, or none")
	cmd.Flags().StringVar(&in.LayerMax, "layer-max", "", "maximum size limit of a writable layer, or none")
	groupFlags(cmd, "Disk limits", "volume-default", "volume-max", "layer-default", "layer-max")
	cmd.MarkFlagsOneRequired("running", "cpus", "memory", "files", "images", "volume-default", "volume-max",
		"layer-default", "layer-max", "cpu-default", "memory-default")
	return cmd
}

// inOneLine says what is wrong with each field of a form, for people who see no form.
func inOneLine(err error) error {
	var wrong *fault.Error
	if !errors.As(err, &wrong) || len(wrong.Fields) == 0 {
		return err
	}
	var all []string
	for _, field := range slices.Sorted(maps.Keys(wrong.Fields)) {
		all = append(all, "--"+strings.ReplaceAll(field, "_", "-")+": "+
			strings.Join(msg.Strings(wrong.Fields[field]), " "))
	}
	return wrongUsage(strings.Join(all, " "))
}

// limits is a change of a quota as the API takes it.
func limits(change spec.QuotaChange) client.QuotaInput {
	return client.QuotaInput{
		Running: limit(change.Running, int64(1)),
		CPUs:    limit(change.MilliCPUs, 1000.0),
		Memory:  limit(change.MemoryBytes, int64(1)),
		Files:   limit(change.FileBytes, int64(1)),
		Images:  limit(change.ImageBytes, int64(1)),

		VolumeDefault: limit(change.VolumeDefault, int64(1)),
		VolumeMax:     limit(change.VolumeMax, int64(1)),
		LayerDefault:  limit(change.LayerDefault, int64(1)),
		LayerMax:      limit(change.LayerMax, int64(1)),
		CPUDefault:    limit(change.CPUDefault, 1000.0),
		MemoryDefault: limit(change.MemoryDefault, int64(1)),
	}
}

func limit[N int64 | float64](to **int64, unit N) (out client.Optional[*N]) {
	if out.IsSet = to != nil; out.IsSet && *to != nil {
		out.Value = new(N(**to) / unit)
	}
	return out
}
