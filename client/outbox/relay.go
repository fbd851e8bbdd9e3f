package outbox

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/relaywatch"
)

const (
	pollInterval    = 100 * time.Millisecond // between two reads, unless the last batch was full
	errorPause      = time.Second            // after an error of the database
	databaseTimeout = 30 * time.Second       // for claiming a batch, and again for deleting it
	requestTimeout  = 10 * time.Second       // for one request to the agent; no further request of a batch starts after that time
	stopGrace       = 5 * time.Second        // how long a batch may go on after the relay's context has ended
)

// The first request of a batch to a queue has firstRequestRows rows, and each further one has requestGrowth times as many.
const (
	firstRequestRows = 64
	requestGrowth    = 4
)

// Relay moves committed rows from db to the agent until ctx ends, and then returns nil. It looks for rows every 100 ms.
// Every replica of the app may run it. With pgx, get a *sql.DB from stdlib.OpenDBFromPool.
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
	for ctx.Err() == nil {
		if watcher != nil {
			r.table.largestPayload = cmp.Or(watcher.LargestPayload(), maxPayload)
		}
		skip := r.holds.plan(time.Now())
		result, err := r.moveBatch(ctx, skip)
		round := relaywatch.Round{Published: result.published}
		if err == nil || len(result.refusals) > 0 {
			for _, f := range r.holds.update(time.Now(), skip.retried, result.refusals) {
				round.Refusals = append(round.Refusals, relaywatch.Refusal{ID: f.row.id, Queue: f.row.queue, Tenant: f.row.tenant, Err: f.err})
				logger.ErrorContext(ctx, "outbox: a row stays in the table, and will be tried again",
					"id", f.row.id, "queue", f.row.queue, "key", f.row.tenant, "error", f.err, "refused_in_batch", len(result.refusals))
			}
		}
		if !errors.Is(err, errBusy) && (ctx.Err() == nil || len(r.confirmed) > 0) {
			round.Err = err
		}
		if watcher != nil {
			watcher.Record(round)
		}
		switch {
		case round.Err != nil:
			logger.ErrorContext(ctx, "outbox: the relay cannot use the database", "error", err)
			sleep(ctx, errorPause)
		case result.unanswered:
			r.awaitAgent(ctx, logger)
		case !result.more:
			sleep(ctx, pollInterval)
		}
	}
	return nil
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
				errs = append(errs, fmt.Errorf("outbox: row %s of queue %q stays in the table: %w", f.row.id, f.row.queue, f.err))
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
	table     table
	agent     *client.Client
	ownsAgent bool
	holds     holds
	confirmed []string // the ids of rows that are jobs, but could not be deleted
}

func (o Outbox) newRelay(db *sql.DB) (*relay, error) {
	s, err := o.Dialect.statements()
	if err != nil {
		return nil, err
	}
	if db == nil {
		return nil, errors.New("outbox: the database is nil: open it before the relay starts")
	}
	r := &relay{table: table{s, db, rand.Text(), maxPayload}, agent: o.Client, ownsAgent: o.Client == nil, holds: holds{byScope: map[scope]hold{}}}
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

// batchResult says what became of the rows of a batch.
type batchResult struct {
	confirmed  []string       // ids
	published  map[string]int // the number of confirmed rows, by queue
	refusals   []refusal
	more       bool // further rows may be waiting
	unanswered bool // a request has ended without the agent's answer
}

// moveBatch publishes the oldest rows that skip does not name, and deletes those that the agent confirms. Its error is
// errBusy, or comes from the database or ctx.
func (r *relay) moveBatch(ctx context.Context, skip *skipList) (batchResult, error) {
	held, rows, err := r.claim(ctx, skip)
	if err != nil || held == nil {
		return batchResult{}, err
	}
	// A row that is published but not deleted becomes a second job if no relay runs within dedup_window.
	ctx, cancel := withGrace(ctx)
	defer cancel()
	stopRenewing := keepRenewed(ctx, held)
	result := r.publish(ctx, rows)
	stopRenewing()
	ctx, cancel = context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	if err := held.finish(ctx, result.confirmed); err != nil {
		r.confirmed = result.confirmed
		return result, fmt.Errorf("delete the published rows: %w", err)
	}
	return result, nil
}

// claim claims the next batch. It first deletes what the last batch has left behind. Otherwise a relay that can read but
// not delete would publish the same rows again, long after dedup_window.
func (r *relay) claim(ctx context.Context, skip *skipList) (claim, []row, error) {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	if len(r.confirmed) > 0 {
		tx, err := r.table.db.BeginTx(ctx, nil)
		if err == nil {
			err = r.table.remove(ctx, tx, r.confirmed)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("delete the published rows: %w", err)
		}
		r.confirmed = nil
	}
	held, rows, err := r.table.claim(ctx, &r.table, skip)
	if err != nil {
		return nil, nil, fmt.Errorf("read the table: %w", err)
	}
	return held, rows, nil
}

// publish sends rows to the agent, queue by queue. Refusing a job takes the agent longer than storing it. So a queue's
// requests start small and grow, and each leaves out the tenants that an earlier one found without room.
func (r *relay) publish(ctx context.Context, rows []row) (result batchResult) {
	var queues []string
	byQueue, size := map[string][]*row{}, 0
	for i := range rows {
		queue := rows[i].queue
		if byQueue[queue] == nil {
			queues = append(queues, queue)
		}
		byQueue[queue] = append(byQueue[queue], &rows[i])
		size += rows[i].size()
	}
	result.published, result.more = map[string]int{}, size >= maxBatchBytes
	began := time.Now()
	for _, queue := range queues {
		for rest, limit := byQueue[queue], firstRequestRows; len(rest) > 0; limit *= requestGrowth {
			if time.Since(began) >= requestTimeout {
				result.more = true
				return result
			}
			count, earlier := min(limit, len(rest)), len(result.refusals)
			r.publishToQueue(ctx, queue, rest[:count], &result)
			rest = result.holdBack(rest[count:], result.refusals[earlier:])
		}
	}
	return result
}

// holdBack extends refusals to those of rows that are within their scopes, and returns the other rows.
func (b *batchResult) holdBack(rows []*row, refusals []refusal) (others []*row) {
	byScope := map[scope]refusal{}
	for _, f := range refusals {
		byScope[f.scope] = f
	}
	for _, r := range rows {
		f, held := byScope[queueOf(r)]
		if !held {
			f, held = byScope[tenantOf(r)]
		}
		if held {
			f.row = r
			b.refusals = append(b.refusals, f)
		} else {
			others = append(others, r)
		}
	}
	return others
}

// publishToQueue sends rows in one request, and adds each of them to result.
func (r *relay) publishToQueue(ctx context.Context, queue string, rows []*row, result *batchResult) {
	var lines bytes.Buffer
	var unanswered []*row
	for _, row := range rows {
		if err := row.writeLine(&lines); err != nil {
			result.refusals = append(result.refusals, lineRefusal(row, err))
		} else {
			unanswered = append(unanswered, row)
		}
	}
	if len(unanswered) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := r.agent.PublishBatch(ctx, queue, &lines, func(line client.BatchLine) error {
		if row := unanswered[0]; line.Result.Error != nil {
			result.refusals = append(result.refusals, lineRefusal(row, line.Result.Error))
		} else {
			result.confirmed = append(result.confirmed, row.id)
			result.published[queue]++
		}
		unanswered = unanswered[1:]
		return nil
	})
	if _, refused := errors.AsType[*client.Error](err); err != nil && !refused {
		result.unanswered = true
	}
	// These rows may have become jobs. They stay in the table, and their ids make it safe to send them again.
	for _, row := range unanswered {
		result.refusals = append(result.refusals, requestRefusal(row, err))
	}
}

// keepRenewed renews held until stop is called. stop waits for a renewal that is in progress.
func keepRenewed(ctx context.Context, held claim) (stop func()) {
	stopped, cancel := context.WithCancel(ctx)
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for sleep(stopped, renewInterval); stopped.Err() == nil; sleep(stopped, renewInterval) {
			_ = held.renew(stopped) // losing a claim is safe, and finish reports a database that fails
		}
	})
	return func() {
		cancel()
		renewer.Wait()
	}
}

// withGrace returns a context that ends stopGrace after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	graceful, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		sleep(graceful, stopGrace)
		cancel()
	})
	return graceful, func() {
		stop()
		cancel()
	}
}

// sleep returns after d, or when ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
