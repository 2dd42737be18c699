package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newRegistry() *cobra.Command {
	cmd := &cobra.Command{Use: "registry", Short: "Manage credentials for private registries"}
	list := registryCommand(&cobra.Command{
		Use:   "ls PROJECT",
		Short: "List a project's registry credentials",
		Args:  cobra.ExactArgs(1),
	}, nil)
	remove := registryCommand(&cobra.Command{
		Use: "rm PROJECT HOST", Short: "Remove registry credentials from a project",
		Example: "  kiosc registry rm Mice registry.example.org",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, id string, args []string) error {
		return c.DeleteRegistry(cmd.Context(), id, args[0])
	})
	set := registryCommand(&cobra.Command{
		Use: "set PROJECT HOST USER", Short: "Add or replace a project's registry credentials",
		Long: "Saves a project's credentials for a private registry, replacing any existing ones. The password is " +
			"read from the first line of standard input. It is stored encrypted and never shown again.",
		Example: "  kiosc registry set Mice registry.example.org robot < password-file",
		Args:    cobra.ExactArgs(3),
	}, func(cmd *cobra.Command, c *connection, id string, args []string) error {
		password, err := readSecretLine(cmd)
		if err != nil {
			return fmt.Errorf("reading the password: %w", err)
		}
		_, err = c.SetRegistry(cmd.Context(), id, client.RegistryInput{Host: args[0], User: args[1],
			Password: password})
		return err
	})
	cmd.AddCommand(list, set, remove)
	return cmd
}

// registryCommand completes a command that changes the logins of the project that its first argument names, unless
// change is nil, and then lists them. id is the project's UUID, args are the further arguments.
func registryCommand(cmd *cobra.Command,
	change func(cmd *cobra.Command, c *connection, id string, args []string) error) *cobra.Command {
	return overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if change != nil {
			if err := change(cmd, c, p.UUID, args[1:]); err != nil {
				return err
			}
		}
		return output(cmd, c, showRegistries)(c.Registries(cmd.Context(), p.UUID))
	})
}

func showRegistries(w io.Writer, all []client.Registry) error {
	var rows [][]string
	for _, r := range all {
		rows = append(rows, []string{r.Host, r.User, orDash(r.SetBy), clock(r.SetAt.Time)})
	}
	return table(w, "REGISTRY | USER | SET BY | SET AT", rows)
}
