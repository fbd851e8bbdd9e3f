package outbox

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

var start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func TestARefusalHoldsBackItsScopeForItsPause(t *testing.T) {
	r := &row{id: "17", queue: "mail", tenant: "acme"}
	large, delayed := *r, *r
	large.payload, delayed.options = make([]byte, minRowBytes+1), []byte(`{"delay": "1h"}`)
	expect.Equal(t, "the error of the delayed row", delayed.writeLine(new(bytes.Buffer)), nil)
	full := func(reason string) error { return &api.Error{Code: api.CodeQueueFull, Reason: reason} }
	byRow, byTenant, byQueue := skipList{ids: []string{"17"}}, skipList{tenants: []string{"mail/acme"}}, skipList{queues: []string{"mail"}}
	for name, c := range map[string]struct {
		refusal refusal
		skipped skipList
		pause   time.Duration
	}{
		"an invalid option":         {lineRefusal(r, &api.Error{Code: api.CodePriority}), byRow, 10 * time.Second},
		"an oversized payload":      {lineRefusal(r, &api.Error{Code: api.CodePayloadTooLarge}), byRow, 10 * time.Second},
		"a share":                   {lineRefusal(r, full("share")), byTenant, time.Second},
		"too many jobs":             {lineRefusal(r, full("max_messages")), byQueue, time.Second},
		"no room for a small job":   {lineRefusal(r, full("max_bytes")), byQueue, time.Second},
		"no room for a large job":   {lineRefusal(&large, full("max_bytes")), byTenant, time.Second},
		"no room for a delayed job": {lineRefusal(&delayed, full("max_bytes")), byTenant, time.Second},
		"no NATS":                   {lineRefusal(r, &api.Error{Code: api.CodeBroker}), byQueue, time.Second},
		"an unknown outcome":        {lineRefusal(r, &api.Error{Code: api.CodeOutcomeUnknown}), byQueue, time.Second},
		"a code of the future":      {lineRefusal(r, &api.Error{Code: "new"}), byTenant, time.Second},
		"no agent":                  {requestRefusal(r, client.ErrNoAgent), byQueue, time.Second},
		"a timeout":                 {requestRefusal(r, fmt.Errorf("client: %w", context.DeadlineExceeded)), byQueue, 10 * time.Second},
	} {
		h := holds{byScope: map[scope]hold{}}
		h.update(start, nil, []refusal{c.refusal})
		expect.Equal(t, name+", before the pause ends", *h.plan(start.Add(c.pause - 1)), c.skipped)
		retry := h.plan(start.Add(c.pause))
		expect.Equal(t, name+", after the pause", *retry, skipList{retried: []scope{c.refusal.scope}})
		h.update(start.Add(c.pause), retry.retried, nil)
		expect.Equal(t, name+", holds after a success", len(h.byScope), 0)
	}
}

// refuseTenants returns refusals for the given number of rows of each tenant.
func refuseTenants(rows int, tenants ...string) (refusals []refusal) {
	for _, tenant := range tenants {
		for range rows {
			refusals = append(refusals, lineRefusal(&row{queue: "q", tenant: tenant}, &api.Error{Code: api.CodeQueueFull}))
		}
	}
	return refusals
}

func TestFullTenantsTakeTurnsAndLeaveBatchesToOthers(t *testing.T) {
	h := holds{byScope: map[scope]hold{}}
	for i, tenant := range []string{"c", "a", "b"} {
		h.update(start.Add(time.Duration(i)), nil, refuseTenants(maxBatchRows, tenant))
	}
	now := start.Add(time.Hour)
	for _, tenant := range []string{"c", "a", "b"} {
		retried := h.plan(now).retried
		expect.Equal(t, "the retried holds", retried, []scope{{tenantScope, "q/" + tenant}})
		h.update(now, retried, refuseTenants(maxBatchRows, tenant))
		expect.Equal(t, "the tenants that the next batch skips", len(h.plan(now.Add(pollInterval-1)).tenants), 3)
		now = now.Add(pollInterval)
	}
}

func TestSmallHoldsShareOneRetry(t *testing.T) {
	h := holds{byScope: map[scope]hold{}}
	for user := range maxBatchRows + 7 {
		h.update(start, nil, refuseTenants(1, strconv.Itoa(user)))
	}
	skip := h.plan(start.Add(shortHold))
	expect.Equal(t, "retried and skipped tenants", []int{len(skip.retried), len(skip.tenants)}, []int{maxBatchRows, 7})
}

func TestEachHoldIsLoggedOnceAMinute(t *testing.T) {
	h := holds{byScope: map[scope]hold{}}
	refusals := refuseTenants(2, "a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l")
	logged := func(after time.Duration) (tenants string) {
		now := start.Add(after)
		for _, r := range h.update(now, h.plan(now).retried, refusals) {
			tenants += r.row.tenant
		}
		return tenants
	}
	expect.Equal(t, "at first", logged(0), "abcdefghij")
	expect.Equal(t, "at the first retry", logged(time.Second), "kl")
	expect.Equal(t, "within the minute", logged(59*time.Second), "")
	expect.Equal(t, "after a minute", logged(time.Minute), "abcdefghij")
}
