package command

import (
	"context"
	"encoding/base64"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) peekCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "peek QUEUE",
		Short: "Show waiting jobs without taking them",
		Example: `  fairlead peek orders
  fairlead peek orders --max 3 --priority high --key acme -o json
  fairlead peek orders --key ''                        # only jobs without a tenant`,
		Args: cobra.ExactArgs(1),
	}
	limit := addNumberFlag(command, "max", 10, math.MaxInt, "maximum number of jobs")
	priority := command.Flags().String("priority", "", "only jobs at this priority level, given as a number or a name")
	key := addKeyFlag(command)
	setQuery(a, command, a.addSocketFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.PeekList, error) {
		return c.Peek(ctx, client.PeekRequest{Queue: args[0], Max: *limit, Priority: *priority, Key: key()})
	}, func(w io.Writer, l *api.PeekList) { printPeeked(w, l, time.Now()) })
	return command
}

func printPeeked(w io.Writer, list *api.PeekList, now time.Time) {
	t := newJobTable(w, list.Messages, func(m *api.Peeked) string { return m.Kind }, "SEQ", "LEVEL", "TENANT", "AGE", "ID", "KIND", "DATA")
	for i := range list.Messages {
		m := &list.Messages[i]
		data := "base64:" + base64.StdEncoding.EncodeToString(m.DataBase64)
		if m.Data != nil {
			data = *m.Data
		}
		t.row(m.Seq, m.Priority, keyName(m.Key), formatSeconds(now.Sub(m.EnqueuedAt).Seconds()), m.ID, m.Kind, truncate(data, 60))
	}
	t.flush()
}
