package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/config"
)

// eventFlags lists the flags that "emit" shares with "publish".
var eventFlags = []string{"key", "id", "weight", "cost", "lock", "lock-limit", "content-type", "header"}

func (a *app) emitCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "emit TOPIC [DATA | -]",
		Short: "Store an event for every queue that subscribes to its topic",
		Long: `Store one event, with DATA or stdin as its payload, and print the agent's response as JSON. Every
queue that subscribes to TOPIC gets the event as a job. The job's "kind" field is set to the topic.`,
		Example: `  fairlead emit orders.created --key acme '{"order":17}'
  fairlead emit orders.paid --key acme --id order-17 < order.json`,
		Args: cobra.RangeArgs(1, 2),
	}
	publish := new(cobra.Command)
	f := addPublishFlags(publish)
	publish.Flags().VisitAll(func(flag *pflag.Flag) {
		if slices.Contains(eventFlags, flag.Name) {
			command.Flags().AddFlag(flag)
		}
	})
	command.Flag("id").Usage = "the event's id; if the tenant emits the same id on the same topic within two minutes, the duplicate is dropped"
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		if err := config.CheckTopic(args[0]); err != nil {
			return usagef("%w (got %s)", err, quote(args[0]))
		}
		m, err := a.readMessage(f, args[1:])
		if err != nil {
			return err
		}
		emitted, err := c.Emit(a.withDelivery(ctx), args[0], m)
		if err != nil {
			return err
		}
		return writeJSONLine(a.stdout, emitted)
	})
	return command
}

// subscriptionLine formats the topics that a queue subscribes to, and how far the queue lags behind their events.
func subscriptionLine(s *api.Subscription) string {
	line := strings.Join(s.Topics, ", ") + "; no lag"
	if s.Lag > 0 {
		line = fmt.Sprintf("%s; lag %s, the oldest from %s ago", strings.Join(s.Topics, ", "), countOf(int(s.Lag), "event"), formatSeconds(s.LagSeconds))
	}
	if s.AgedOut > 0 {
		line += fmt.Sprintf("; %d aged out", s.AgedOut)
	}
	return line
}
