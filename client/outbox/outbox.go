package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/client"
)

// Outbox writes jobs to the table "outbox", and relays them to an agent. Only Dialect is required. An Outbox holds no
// state, so it can be copied, and is safe for concurrent use.
type Outbox struct {
	Dialect Dialect
	Client  *client.Client // the agent that gets the jobs; nil selects the one at FAIRLEAD_SOCKET, or at the default socket
	Logger  *slog.Logger   // gets the messages of Relay; nil selects slog.Default
}

func (o Outbox) logger() *slog.Logger { return cmp.Or(o.Logger, slog.Default()) }

// Dialect names the kind of database that holds the table. The zero value is not valid.
type Dialect string

// The supported databases.
const (
	Postgres Dialect = "postgres" // PostgreSQL 13 or later
	SQLite   Dialect = "sqlite"   // SQLite 3.38 or later
)

// statements returns the SQL of the dialect.
func (d Dialect) statements() (*statements, error) {
	switch d {
	case Postgres:
		return postgres, nil
	case SQLite:
		return &sqlite, nil
	}
	return nil, fmt.Errorf("outbox: the dialect %q is unknown: set Dialect to outbox.Postgres or outbox.SQLite", d)
}

// Tx is the transaction that [Outbox.Publish] writes to. A *sql.Tx is a Tx. For a transaction of pgx, use [Pgx].
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Pgx adapts a pgx.Tx for [Outbox.Publish], as in box.Publish(ctx, outbox.Pgx(tx), job). The adapter's ExecContext returns
// no sql.Result.
func Pgx[CommandTag any](tx interface {
	Exec(ctx context.Context, query string, args ...any) (CommandTag, error)
},
) Tx {
	return pgxTx{adapted: tx, exec: func(ctx context.Context, query string, args ...any) error {
		_, err := tx.Exec(ctx, query, args...)
		return err
	}}
}

type pgxTx struct {
	adapted any
	exec    func(ctx context.Context, query string, args ...any) error
}

func (tx pgxTx) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return nil, tx.exec(ctx, query, args...)
}

// Publish writes jobs to the table within tx, in one statement. They reach the agent after tx has committed. Publish
// itself needs no agent.
//
// If a job is not valid, Publish returns an error and does not use tx. It cannot check what depends on the agent's
// configuration, such as the queue's existence, its priority levels, its plans and its size limit.
//
// If tx is a pool, such as a *sql.DB, Publish returns an error, because a rollback would not undo the jobs.
func (o Outbox) Publish(ctx context.Context, tx Tx, jobs ...Job) error {
	s, err := o.Dialect.statements()
	if err != nil || len(jobs) == 0 {
		return err
	}
	rows := make([][4]string, len(jobs))
	for i := range jobs {
		if rows[i], err = jobs[i].columns(); err == nil && o.Dialect == Postgres {
			err = checkExpansion([]byte(rows[i][2]))
		}
		if err != nil {
			return fmt.Errorf("outbox: job %d of %d: %w", i+1, len(jobs), err)
		}
	}
	if isPool(tx) {
		return errPool
	}
	if _, err := tx.ExecContext(ctx, s.insert, jsonArray(rows)); err != nil {
		return fmt.Errorf("outbox: write to the table: %w", err)
	}
	return nil
}

// Stats describes the rows that have not become jobs yet.
type Stats struct {
	Rows      int64
	OldestAge time.Duration // how long the oldest row has waited, by the database's clock; 0 if no row waits
}

// Stats reads the state of the table, for the app's metrics. An OldestAge that keeps growing means that the outbox is
// stuck. Stats counts the rows, so its cost grows with the table.
func (o Outbox) Stats(ctx context.Context, db *sql.DB) (Stats, error) {
	s, err := o.Dialect.statements()
	if err != nil {
		return Stats{}, err
	}
	var rows int64
	var seconds float64
	if err := db.QueryRowContext(ctx, s.stats).Scan(&rows, &seconds); err != nil {
		return Stats{}, fmt.Errorf("outbox: read the table: %w", err)
	}
	return Stats{Rows: rows, OldestAge: time.Duration(max(seconds, 0) * float64(time.Second))}, nil
}
