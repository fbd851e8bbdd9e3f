package command

import (
	"database/sql"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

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

// openOutbox returns the database of the setting outbox.url, or nil without that setting. It does not connect, so its
// errors are those of the configuration. The caller must close the database.
func (r *runner) openOutbox() (*sql.DB, error) {
	if r.cfg.Outbox == nil {
		return nil, nil
	}
	url, err := r.cfg.Outbox.DatabaseURL(r.app.lookup)
	if err != nil {
		return nil, &exitError{code: exitConfig, err: err}
	}
	db, ignored, err := postgres.Open(url)
	if err != nil {
		return nil, &exitError{code: exitConfig, err: fmt.Errorf("outbox.url: %w", err)}
	}
	if len(ignored) > 0 {
		r.log.Warn("the outbox's relay ignores these parameters of the database's URL", "parameters", strings.Join(ignored, ", "))
	}
	return db, nil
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
		rows := countOf(int(*o.Rows), "row") + " in the table"
		if o.RowsEstimated {
			rows = "about " + rows
		}
		parts = append(parts, rows)
	}
	if o.OldestAgeSeconds > 0 {
		parts = append(parts, "the oldest for "+formatSeconds(o.OldestAgeSeconds))
	}
	return strings.Join(append(parts, fmt.Sprintf("%d relayed by this agent", o.Relayed)), ", ")
}
