package outbox

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/client"
)

// batchResult says what became of the rows of a batch.
type batchResult struct {
	confirmed  []string       // ids
	published  map[string]int // the number of confirmed rows, by queue
	refusals   []refusal
	duplicates []*row // the confirmed rows that became no job, because another job has their own id
	found      bool   // the table had a row to publish
	more       bool   // further rows may be waiting
	unanswered bool   // a request has ended without the agent's answer
}

// moveBatch publishes the oldest rows that skip does not name, and deletes those that the agent confirms. Its error is
// errBusy, or comes from the database or ctx.
func (r *relay) moveBatch(ctx context.Context, skip *skipList) (batchResult, error) {
	held, rows, err := r.claim(ctx, skip)
	if err != nil || held == nil {
		r.holds.searching = false
		return batchResult{}, err
	}
	// A row that is published but not deleted becomes a second job if no relay runs within dedup_window.
	ctx, cancel := withGrace(ctx)
	defer cancel()
	stopRenewing := keepRenewed(ctx, held)
	result := r.publish(ctx, rows, skip.maxRows())
	r.holds.searching = result.more && len(result.confirmed) == 0 && len(skip.retried) == 0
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
		err := r.table.withConn(ctx, func(conn *sql.Conn) error {
			tx, err := conn.BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			return r.table.remove(ctx, tx, r.confirmed)
		})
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
func (r *relay) publish(ctx context.Context, rows []row, maxRows int) (result batchResult) {
	var queues []string
	byQueue, size := map[string][]*row{}, 0
	for i := range rows {
		queue := rows[i].queue
		if byQueue[queue] == nil {
			queues = append(queues, queue)
		}
		byQueue[queue] = append(byQueue[queue], &rows[i])
		size += rows[i].sizeAmong(maxRows)
	}
	result.published, result.found, result.more = map[string]int{}, true, size >= maxBatchBytes
	began := time.Now()
	for _, queue := range queues {
		for rest, limit := byQueue[queue], firstRequestRows; len(rest) > 0; limit = min(limit*requestGrowth, maxBatchRows) {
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
			if line.Result.Duplicate && row.ownID != "" {
				result.duplicates = append(result.duplicates, row)
			}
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
