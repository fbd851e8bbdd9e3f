package outbox

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	shortHold      = time.Second      // after a refusal that usually passes
	longHold       = 10 * time.Second // after a refusal that needs a person, or a request that timed out
	reportInterval = time.Minute      // between two log lines about the same hold
	maxReports     = 10               // log lines about the refusals of one batch
)

// scope names the rows that a refusal holds back: a queue, a tenant in a queue, or one row.
type scope struct {
	kind scopeKind
	name string // as the query for the oldest rows compares it
}

type scopeKind int

const (
	queueScope scopeKind = iota
	tenantScope
	rowScope
)

func queueOf(r *row) scope  { return scope{queueScope, r.queue} }
func tenantOf(r *row) scope { return scope{tenantScope, r.queue + "/" + r.tenant} }

// A refusal says why a row stays in the table. Its job may have been stored, if the outcome is unknown.
type refusal struct {
	row   *row
	err   error
	scope scope
	pause time.Duration
}

// lineRefusal classifies the error of one row. An invalid row is skipped alone. Any other error holds back at least the
// tenant, whose later rows must not overtake this one.
func lineRefusal(r *row, err error) refusal {
	if answer, ok := errors.AsType[*api.Error](err); ok {
		switch status := answer.Code.HTTPStatus(); {
		case status == http.StatusBadRequest, status == http.StatusRequestEntityTooLarge:
			return refusal{r, err, scope{rowScope, r.id}, longHold}
		case concernsAllTenants(r, answer):
			return refusal{r, err, queueOf(r), shortHold}
		}
	}
	return refusal{r, err, tenantOf(r), shortHold}
}

// concernsAllTenants reports whether the answer for r shows that its queue takes no jobs at all. One hold then does the
// work of a hold for each tenant, of which there may be millions.
func concernsAllTenants(r *row, answer *api.Error) bool {
	switch {
	case r.delayed: // delayed jobs have a store of their own
		return false
	case answer.Code == api.CodeQueueFull: // a large job may be refused while smaller ones fit
		return answer.Reason == "max_messages" || answer.Reason == "max_bytes" && r.size() == minRowBytes
	}
	return answer.Code == api.CodeBroker || answer.Code == api.CodeOutcomeUnknown
}

// requestRefusal classifies the error of a whole request, for a row that it has left without a result.
func requestRefusal(r *row, err error) refusal {
	pause := shortHold
	if errors.Is(err, context.DeadlineExceeded) { // leave the table to other queues, and to relays with a working agent
		pause = longHold
	}
	return refusal{r, err, queueOf(r), pause}
}

// holds remembers which rows a relay skips, and until when. Keeping that in memory leaves the table unchanged, so rows
// keep their order and their age, and skipping a tenant costs no write for each of its rows.
type holds struct {
	byScope   map[scope]hold
	nextRetry time.Time // batches that begin earlier retry nothing
	// searching is true while batches find nothing but newly refused rows.
	searching bool
}

type hold struct {
	until    time.Time
	size     int // how much of a batch the refused rows used
	reported time.Time
}

// skipList names the rows that a batch leaves out.
type skipList struct {
	queues, tenants, ids []string
	retried              []scope // the holds that do not apply to this batch
	extraRows            int     // how many rows the batch may have beyond maxBatchRows
}

func (l *skipList) maxRows() int { return maxBatchRows + l.extraRows }

// plan decides what the next batch skips. It retries the holds that expired first, as far as their rows fit into one
// batch. Such batches are pollInterval apart, so other rows get their turn however many holds there are.
func (h *holds) plan(now time.Time) *skipList {
	skip := new(skipList)
	// Each read passes over all skipped rows. So while the relay searches for a row that it can publish, a batch may be as
	// long as that list. The search then takes linear time, and not quadratic.
	if h.searching {
		skip.extraRows = max(len(h.byScope)-maxBatchRows, 0)
	}
	type expiry struct {
		scope
		until time.Time
	}
	var expired []expiry
	for s, held := range h.byScope {
		if now.Before(held.until) || now.Before(h.nextRetry) || skip.extraRows > 0 {
			skip.add(s)
		} else {
			expired = append(expired, expiry{s, held.until})
		}
	}
	slices.SortFunc(expired, func(a, b expiry) int {
		return cmp.Or(a.until.Compare(b.until), cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
	size := 0
	for _, e := range expired {
		if size < maxBatchBytes {
			skip.retried = append(skip.retried, e.scope)
			size += h.byScope[e.scope].size
		} else {
			skip.add(e.scope)
		}
	}
	return skip
}

// arguments returns the lists as the first arguments of the query for the oldest rows.
func (l *skipList) arguments() []any {
	return []any{jsonArray(l.queues), jsonArray(l.tenants), jsonArray(l.ids)}
}

func (l *skipList) add(s scope) {
	switch s.kind {
	case queueScope:
		l.queues = append(l.queues, s.name)
	case tenantScope:
		l.tenants = append(l.tenants, s.name)
	case rowScope:
		l.ids = append(l.ids, s.name)
	}
}

// update records the end of a batch that has retried some holds and met some refusals. It returns the refusals to log.
// A hold that finds no place among those is logged at a later retry.
func (h *holds) update(now time.Time, retried []scope, refusals []refusal) (reports []refusal) {
	renewed := map[scope]hold{}
	for _, r := range refusals {
		held, seen := renewed[r.scope]
		if !seen {
			held = hold{until: now.Add(r.pause), reported: h.byScope[r.scope].reported}
			if now.Sub(held.reported) >= reportInterval && len(reports) < maxReports {
				held.reported = now
				reports = append(reports, r)
			}
		}
		held.size += r.row.size()
		renewed[r.scope] = held
	}
	for _, s := range retried {
		delete(h.byScope, s)
		h.nextRetry = now.Add(pollInterval)
	}
	maps.Copy(h.byScope, renewed)
	return reports
}
