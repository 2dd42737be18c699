package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/manager/service/projects"
)

func newQuota() *cobra.Command {
	cmd := &cobra.Command{Use: "quota", Short: "Manage quotas of projects and of the site"}
	cmd.AddCommand(newQuotaList(), newQuotaSet())
	return cmd
}

const quotaHead = "PROJECT | UUID | RUNNING | CPUS | MEMORY | SMALL FILES"

func newQuotaList() *cobra.Command {
	var admin client
	cmd := &cobra.Command{
		Use: "ls", Short: "List the quotas with what is used of them",
		Long: "Lists the quotas of the whole site and of each project, with what is used of them: containers\n" +
			"that run or start, their CPU and memory limits, and small files. With --json sizes are " +
			"bytes.\n\n" + reachHelp,
		Example: "  kiosc quota ls --data-dir /var/lib/kiosc",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return printFrom(cmd, &admin, "/containers/api/quota/list", showQuotas)
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

// quota is what the commands read of the quota of a project, or of the site.
type quota struct {
	Title   string `json:"title"`
	Project string `json:"project"` // UUID; empty for the site
	Running share  `json:"running"`
	CPUs    share  `json:"cpus"`
	Memory  share  `json:"memory"`
	Files   share  `json:"files"`
}

// share is what is used of something, and how much there is: nil for no quota.
type share struct {
	Used  float64  `json:"used"`
	Limit *float64 `json:"limit"`
}

// text is what is used, of what there is.
func (s share) text(of func(float64) string) string {
	if s.Limit == nil {
		return of(s.Used)
	}
	return of(s.Used) + " of " + of(*s.Limit)
}

func showQuotas(w io.Writer, all []quota) error {
	number := func(n float64) string { return fmt.Sprint(n) }
	var rows [][]string
	for _, q := range all {
		rows = append(rows, []string{
			q.Title,
			orDash(q.Project),
			q.Running.text(number),
			q.CPUs.text(number),
			q.Memory.text(human.Bytes[float64]),
			q.Files.text(human.Bytes[float64]),
		})
	}
	return table(w, quotaHead, rows)
}

func newQuotaSet() *cobra.Command {
	var admin client
	var in projects.QuotaText
	cmd := &cobra.Command{
		Use: "set PROJECT|site", Short: "Set the quota of a project or of the whole site",
		Long: "Sets quotas of a project, given by its title or UUID, or of the whole site. What isn't given\n" +
			"stays as it is; \"none\" ends a quota. Containers count from the wish to start one until it is\n" +
			"stopped; CPUs and memory count their limits, or where there is none their reservations. What\n" +
			"runs already goes on, also beyond a quota.\n\n" + reachHelp,
		Example: "  kiosc quota set Mice --running 10 --memory 32g\n  kiosc quota set site --cpus 64 --files 500m\n  " +
			"kiosc quota set Mice --running none",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := in.Parse()
			if err != nil {
				return inOneLine(err)
			}
			of := args[0]
			if of != projects.SiteName {
				p, err := admin.findProject(cmd.Context(), of)
				if err != nil {
					return err
				}
				of = p.UUID
			}
			return printSent(cmd, &admin, http.MethodPatch, "/containers/api/quota/"+of, limits(change),
				func(w io.Writer, q quota) error {
					return showQuotas(w, []quota{q})
				})
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().StringVar(&in.Running, "running", "", "containers that may run at a time, or none")
	cmd.Flags().StringVar(&in.CPUs, "cpus", "", "CPUs that they may use, such as 2.5, or none")
	cmd.Flags().StringVar(&in.Memory, "memory", "", "memory that they may use, such as 8g, or none")
	cmd.Flags().StringVar(&in.Files, "files", "", "bytes of small files, such as 100m, or none")
	cmd.MarkFlagsOneRequired("running", "cpus", "memory", "files")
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
		all = append(all, "--"+field+": "+strings.Join(msg.Strings(wrong.Fields[field]), " "))
	}
	return wrongUsage(strings.Join(all, " "))
}

// limits is a change of a quota as the API takes it.
func limits(change projects.QuotaChange) map[string]*float64 {
	out := make(map[string]*float64)
	set := func(field string, to **int64, unit float64) {
		switch {
		case to == nil:
		case *to == nil:
			out[field] = nil
		default:
			n := float64(**to) / unit
			out[field] = &n
		}
	}
	set("running", change.Running, 1)
	set("cpus", change.MilliCPUs, 1000)
	set("memory", change.MemoryBytes, 1)
	set("files", change.FileBytes, 1)
	return out
}
