package command

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/cmd/internal/postgres"
)

func (a *app) outboxCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "outbox schema",
		Short: "Print the SQL of the outbox's table",
		Long: `An app can write its jobs to the table "outbox" of its PostgreSQL database, within its own
transactions. An agent with the setting outbox.url turns the committed rows into jobs.`,
		Example: `  fairlead outbox schema | psql "$DATABASE_URL"`,
	}
	command.AddCommand(&cobra.Command{
		Use:   "schema",
		Short: "Print the SQL that creates the outbox's table on PostgreSQL",
		Example: `  fairlead outbox schema | psql "$DATABASE_URL"
  fairlead outbox schema > migrations/0042_outbox.sql`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(a.stdout, outbox.PostgresSchema)
			return err
		},
	})
	return command
}

// The warnings of a dev agent whose configuration has an outbox.
const (
	devRelayOff = "outbox: this dev agent relays no rows, because it deletes its jobs when it stops. For a development database, add --relay"
	devRelayOn  = "outbox: this dev agent takes the rows out of the database, and deletes their jobs when it stops: do not give it a production database"
)

// openOutbox sets the options of the agent's relay, if it has one. It does not connect, so its errors are those of the
// configuration. The caller must close o.OutboxDB, unless that is nil.
func (r *runner) openOutbox(o *agent.Options) error {
	switch {
	case r.cfg.Outbox == nil && r.relay:
		return &exitError{code: exitConfig, err: errors.New("--relay needs the setting outbox.url, and its variable if it names one")}
	case r.cfg.Outbox == nil:
		return nil
	case r.dev && !r.relay:
		o.OutboxOff = devRelayOff
		r.app.warnf("warning: %s", devRelayOff)
		return nil
	case r.dev:
		r.app.warnf("warning: %s", devRelayOn)
	}
	url, err := r.cfg.Outbox.DatabaseURL(r.app.lookup)
	if err != nil {
		return &exitError{code: exitConfig, err: err}
	}
	database, err := postgres.Open(url)
	if err != nil {
		return &exitError{code: exitConfig, err: fmt.Errorf("outbox.url: %w", err)}
	}
	if len(database.Ignored) > 0 {
		r.log.Warn("the outbox's relay ignores these parameters of the database's URL", "parameters", strings.Join(database.Ignored, ", "))
	}
	o.OutboxDB, o.OutboxSchema = database.DB, database.Schema
	return nil
}

// outboxLine formats the state of the agent's relay as one line. A warning has the cause of a failure.
func outboxLine(o *api.OutboxStatus) string {
	parts := []string{"working"}
	switch {
	case o.Error != "":
		parts[0] = "failing"
	case !o.Working:
		parts[0] = "connecting"
	}
	if o.Rows != nil {
		rows := countOf(int(*o.Rows), "row") + " in " + cmp.Or(printable(o.Table), "the table")
		if o.RowsEstimated {
			rows = "about " + rows
		}
		parts = append(parts, rows)
	}
	if o.OldestAgeSeconds > 0 {
		parts = append(parts, "the oldest for "+formatSeconds(o.OldestAgeSeconds))
	}
	parts = append(parts, fmt.Sprintf("%d relayed by this agent", o.Relayed))
	if o.Duplicates > 0 {
		parts = append(parts, fmt.Sprintf("%d of them dropped for a repeated id", o.Duplicates))
	}
	return strings.Join(parts, ", ")
}
