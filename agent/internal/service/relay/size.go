package relay

import (
	"context"
	"database/sql"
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
// an analysis.
const readSize = `select count(*), coalesce(extract(epoch from clock_timestamp()) - extract(epoch from min(due)), 0)::float8,
		pg_stat_get_live_tuples('outbox'::regclass), (select reltuples::bigint from pg_class where oid = 'outbox'::regclass)
	from (select due from outbox order by due limit $1::int) as oldest`

// maxAge bounds the age of a row whose time is -infinity, or otherwise too early for a time.Duration.
const maxAge = 100 * 365 * 24 * time.Hour

// size describes the rows that have not become jobs yet.
type size struct {
	rows      int64
	estimated bool          // rows is PostgreSQL's estimate
	oldestAge time.Duration // by the database's clock; 0 if no row is due
}

// measure reads the size of the table. Unlike [outbox.Outbox.Stats], its cost does not grow with the table.
func measure(ctx context.Context, db *sql.DB) (size, error) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return size{}, err
	}
	defer func() { _ = tx.Rollback() }() // it does nothing after the commit
	if _, err := tx.ExecContext(ctx, useIndex); err != nil {
		return size{}, err
	}
	var counted, live, planned int64
	var seconds float64
	if err := tx.QueryRowContext(ctx, readSize, maxCounted+1).Scan(&counted, &seconds, &live, &planned); err != nil {
		return size{}, err
	}
	s := size{rows: counted, estimated: counted > maxCounted, oldestAge: time.Duration(min(max(seconds, 0), maxAge.Seconds()) * float64(time.Second))}
	switch {
	case s.estimated && live >= counted:
		s.rows = live
	case s.estimated:
		s.rows = max(counted, planned)
	}
	return s, tx.Commit()
}
