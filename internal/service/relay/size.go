package relay

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

const (
	measureInterval = 5 * time.Second
	// measureTimeout includes the wait for the connection, which a batch can hold for twenty seconds.
	measureTimeout = 30 * time.Second
	// maxCounted is the most rows that a measurement reads.
	maxCounted = 10_000
)

// useIndex keeps the plan on the index, because the table's size changes faster than its statistics.
const useIndex = `select set_config('enable_seqscan', 'off', true), set_config('enable_sort', 'off', true), set_config('jit', 'off', true)`

// readSize counts the oldest rows, and returns the age of the first and two estimates of all. The number of live rows
// follows each commit, but a crash resets it. The planner's estimate survives a crash, but changes only with a vacuum or
// an analysis. It also returns the table's full name, and whether row-level security applies.
const readSize = `select count(*), coalesce(extract(epoch from clock_timestamp()) - extract(epoch from min(due)), 0)::float8,
		pg_stat_get_live_tuples($2::text::regclass), (select reltuples::bigint from pg_class where oid = $2::text::regclass),
		(select relnamespace::regnamespace::text || '.outbox' from pg_class where oid = $2::text::regclass), row_security_active($2::text)
	from (select due from %s order by due limit $1::int) as oldest`

// maxAge bounds the age of a row whose time is -infinity, or otherwise too early for a time.Duration.
const maxAge = 100 * 365 * 24 * time.Hour

// size describes the rows that have not become jobs yet.
type size struct {
	rows      int64
	estimated bool          // rows is PostgreSQL's estimate
	oldestAge time.Duration // by the database's clock; 0 if no row is due
	table     string        // its name, with its schema
	security  rowSecurity
}

// measure reads the size of the table. Unlike [outbox.Outbox.Stats], its cost does not grow with the table. If the table
// was empty last time, measure spares the transaction that useIndex needs.
func (t Table) measure(ctx context.Context, wasEmpty bool) (s size, err error) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	var secured bool
	if wasEmpty {
		s, secured, err = t.readSize(ctx, t.DB)
	} else {
		s, secured, err = t.readSizeByIndex(ctx)
	}
	if err == nil && secured {
		s.security, err = t.checkPolicies(ctx)
	}
	return s, err
}

func (t Table) readSizeByIndex(ctx context.Context) (s size, secured bool, err error) {
	tx, err := t.DB.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return s, false, err
	}
	defer func() { _ = tx.Rollback() }() // it does nothing after the commit
	if _, err = tx.ExecContext(ctx, useIndex); err == nil {
		s, secured, err = t.readSize(ctx, tx)
	}
	if err != nil {
		return s, false, err
	}
	return s, secured, tx.Commit()
}

// querier is a *sql.DB or a *sql.Tx.
type querier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// readSize returns the table's size, and whether its row-level security applies to the relay.
func (t Table) readSize(ctx context.Context, from querier) (s size, secured bool, err error) {
	var live, planned int64
	var seconds float64
	err = from.QueryRowContext(ctx, fmt.Sprintf(readSize, t.name()), maxCounted+1, t.name()).Scan(&s.rows, &seconds, &live, &planned, &s.table, &secured)
	s.estimated, s.oldestAge = s.rows > maxCounted, time.Duration(min(max(seconds, 0), maxAge.Seconds())*float64(time.Second))
	switch {
	case s.estimated && live >= s.rows:
		s.rows = live
	case s.estimated:
		s.rows = max(s.rows, planned)
	}
	return s, secured, err
}
