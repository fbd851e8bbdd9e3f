package command

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
)

func (a *app) signalCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "signal QUEUE NAME [JSON | -]",
		Short: "Send a value to a job that waits for it",
		Long: `Send the signal NAME to one unfinished job, and print the agent's response as JSON. The value is
JSON, or "-" for stdin. Without a value, the job gets true. If the job is not waiting for the signal
yet, the signal is stored, and the job gets it later. Only the first value is kept, so it is safe to
repeat the command.`,
		Example: `  fairlead signal docs approval '{"ok":true}' --id d17 --key acme
  fairlead signal docs approval --seq 17`,
		Args: cobra.RangeArgs(2, 3),
	}
	var to client.JobRef
	key := addKeyFlag(command)
	command.Flags().StringVar(&to.ID, "id", "", "the job's id; without --key, only a job without a tenant matches")
	command.Flags().Var(uint64Flag{&to.Seq, parse.Sequence}, "seq", "the job's sequence number, as printed by publish")
	command.MarkFlagsOneRequired("id", "seq")
	command.MarkFlagsMutuallyExclusive("id", "seq")
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) (err error) {
		ctx = a.withDelivery(ctx)
		value := client.Message{Data: []byte("true")}
		if len(args) == 3 {
			if value, err = a.readMessage(new(publishFlags), args[2:]); err != nil {
				return err
			}
		}
		if !json.Valid(value.Data) {
			return usagef(`the signal's value is not JSON: write a value such as '{"ok":true}', and put text in double quotes`)
		}
		to.Key = key()
		ctx, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		defer cancel()
		sent, err := c.Signal(ctx, args[0], to, args[1], json.RawMessage(value.Data))
		if err != nil {
			return err
		}
		return writeJSONLine(a.stdout, sent)
	})
	return command
}
