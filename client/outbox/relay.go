package outbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/relaywatch"
)

const (
	pollInterval    = 100 * time.Millisecond // between two reads, unless the last batch was full
	idleInterval    = time.Second            // between two reads, once there has been no row for idleAfter
	idleAfter       = 5 * time.Minute
	errorPause      = time.Second // after an error; it doubles with each further error of the database
	maxErrorPause   = 5 * time.Second
	databaseTimeout = 30 * time.Second // for claiming a batch, and again for deleting it
	requestTimeout  = 10 * time.Second // for one request to the agent; no further request of a batch starts after that time
	stopGrace       = 5 * time.Second  // how long a batch may go on after the relay's context has ended
)

// The first request of a batch to a queue has firstRequestRows rows, and each further one has requestGrowth times as many.
const (
	firstRequestRows = 64
	requestGrowth    = 4
)

// Relay moves committed rows from db to the agent until ctx ends, and then returns nil. It looks for rows every 100 ms,
// and every second after five minutes without a row. Every replica of the app may run it. With pgx, get a *sql.DB from
// stdlib.OpenDBFromPool.
//
// Relay logs the errors of the database and of the agent, and tries again. It returns an error only if o, db or
// FAIRLEAD_SOCKET is not valid. After a request without an answer, it leaves the table to other relays until its agent
// answers and is connected to NATS.
//
// When ctx ends, Relay gives the batch in progress five seconds to finish. Wait for it before you close db, so that no
// published row stays in the table. On PostgreSQL, it holds one connection of db while it publishes.
func (o Outbox) Relay(ctx context.Context, db *sql.DB) error {
	r, err := o.newRelay(db)
	if err != nil {
		return err
	}
	defer r.close()
	logger, watcher := o.logger(), relaywatch.From(ctx)
	if watcher != nil {
		r.table.statements = postgresStatements(watcher.Table())
	}
	log, lastRow, pause := roundLog{Logger: logger}, time.Now(), errorPause
	for ctx.Err() == nil {
		if watcher != nil {
			r.table.largestPayload = cmp.Or(watcher.LargestPayload(), maxPayload)
		}
		result, round := r.runRound(ctx)
		if result.found {
			lastRow = time.Now()
		}
		log.record(ctx, &round, len(result.refusals))
		if watcher != nil {
			watcher.Record(round)
		}
		if round.Err != nil {
			sleep(ctx, pause)
			pause = min(2*pause, maxErrorPause)
			continue
		}
		switch pause = errorPause; {
		case result.unanswered:
			r.awaitAgent(ctx, logger)
		case time.Since(lastRow) >= idleAfter:
			sleep(ctx, idleInterval)
		case !result.more:
			sleep(ctx, pollInterval)
		}
	}
	return nil
}

// runRound moves one batch, and returns its result together with the report for the log and the watcher.
func (r *relay) runRound(ctx context.Context) (batchResult, relaywatch.Round) {
	sweeping, cancel := context.WithTimeout(ctx, databaseTimeout)
	err := r.table.sweepParked(sweeping)
	cancel()
	var result batchResult
	skip := r.holds.plan(time.Now())
	if err == nil {
		result, err = r.moveBatch(ctx, skip)
	}
	result.found = result.found || errors.Is(err, errBusy)
	round := relaywatch.Round{Published: result.published, Duplicates: len(result.duplicates), Undeleted: r.table.parked.count}
	if err == nil || len(result.refusals) > 0 {
		for _, f := range r.holds.update(time.Now(), skip.retried, result.refusals) {
			round.Refusals = append(round.Refusals, relaywatch.Refusal{Row: f.row.shown(), Err: f.err})
		}
	}
	for _, row := range result.duplicates {
		if r.dropReports.allow(time.Now()) {
			round.Dropped = append(round.Dropped, relaywatch.Duplicate{Row: row.shown(), JobID: row.ownID, Kind: row.kind})
		}
	}
	if !errors.Is(err, errBusy) && (ctx.Err() == nil || len(r.confirmed) > 0) {
		round.Err = err
	}
	return result, round
}

// awaitAgent returns when the agent can take jobs again, or when ctx ends. Until then, each batch would only keep the
// table from relays whose agents work.
func (r *relay) awaitAgent(ctx context.Context, logger *slog.Logger) {
	for reported := time.Now(); ; sleep(ctx, errorPause) {
		err := r.checkAgent(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if time.Since(reported) >= reportInterval { // the request that had no answer is in the log already
			reported = time.Now()
			logger.ErrorContext(ctx, "outbox: the relay leaves the table to other relays until its agent is back", "error", err)
		}
	}
}

// checkAgent returns an error if the agent is away, is silent, or says that it has no connection to NATS. Any other
// failure passes, so that a socket which takes jobs but gives no status does not stop the relay for good.
func (r *relay) checkAgent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch status, err := r.agent.Status(ctx); {
	case errors.Is(err, client.ErrNoAgent), errors.Is(err, context.DeadlineExceeded):
		return err
	case err == nil && !status.Broker.Connected:
		return errors.New("the agent is not connected to NATS")
	}
	return nil
}

// RelayOnce tries each committed row once, and returns how many rows the agent has confirmed. It is meant for tests, and
// for programs that exit when their work is done. If another relay is at work, it waits for its turn.
//
// Rows that the agent refuses stay in the table, as do the later rows of a tenant or a queue that takes no jobs now.
// RelayOnce relays the other rows, and then returns the first ten refusals as one error. It logs nothing.
func (o Outbox) RelayOnce(ctx context.Context, db *sql.DB) (published int, err error) {
	r, err := o.newRelay(db)
	if err != nil {
		return 0, err
	}
	defer r.close()
	var errs []error
	now := time.Now() // the time stands still, so that no hold expires
	for {
		result, err := r.moveBatch(ctx, r.holds.plan(now))
		published += len(result.confirmed)
		for _, f := range r.holds.update(now, nil, result.refusals) {
			if len(errs) < maxReports {
				errs = append(errs, fmt.Errorf("outbox: row %s of queue %q stays in the table: %w", f.row.id, f.row.shown().Queue, f.err))
			}
		}
		switch {
		case errors.Is(err, errBusy):
			sleep(ctx, pollInterval)
		case err != nil:
			return published, errors.Join(append(errs, fmt.Errorf("outbox: %w", err))...)
		case !result.more:
			return published, errors.Join(errs...)
		}
	}
}

// relay is the state of one call of Relay or RelayOnce.
type relay struct {
	table       table
	agent       *client.Client
	ownsAgent   bool
	holds       holds
	confirmed   []string // the ids of rows that are jobs, but could not be deleted
	dropReports reportBudget
}

func (o Outbox) newRelay(db *sql.DB) (*relay, error) {
	s, err := o.Dialect.statements()
	if err != nil {
		return nil, err
	}
	if db == nil {
		return nil, errors.New("outbox: the database is nil: open it before the relay starts")
	}
	r := &relay{table: table{statements: s, db: db, holder: rand.Text(), largestPayload: maxPayload}, agent: o.Client, ownsAgent: o.Client == nil, holds: holds{byScope: map[scope]hold{}}}
	if r.ownsAgent {
		if r.agent, err = client.NewFromEnvironment(); err != nil {
			return nil, fmt.Errorf("outbox: %w", err)
		}
	}
	return r, nil
}

func (r *relay) close() {
	if r.ownsAgent {
		r.agent.Close()
	}
}

// sleep returns after d, or when ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
