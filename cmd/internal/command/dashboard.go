package command

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) dashboardCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "dashboard",
		Short: "Print a link that signs your browser in to the dashboard",
		Long: `Print a sign-in link for the agent's dashboard. The dashboard shows nothing until you sign in, except
with --dev or dashboard.anonymous. After you sign in, you can see payloads, cancel jobs and set
weights. You can also retry or delete dead letters, and pause a queue or tenant. The agent logs these
actions.

The link works only once, and expires after 5 minutes. The browser stays signed in for 12 hours, or
until the agent stops.`,
		Example: `  fairlead dashboard`,
		Args:    cobra.NoArgs,
	}
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, _ []string) (*api.DashboardLink, error) {
		return c.DashboardLink(ctx)
	}, func(w io.Writer, link *api.DashboardLink) { fmt.Fprintln(w, link.URL) })
	return command
}
