package socket

import (
	"net/url"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/base/headertext"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// handleNext delivers a single job. The payload is the response body, and the job's metadata goes into headers. It
// responds with 204 if no job is available.
func (x *exchange) handleNext() (any, error) {
	t, err := x.readPullParams()
	if err != nil {
		return nil, err
	}
	err = x.deliver(t, func(ds []delivery.Delivery) bool {
		data, ok := x.preparePayload(&ds[0])
		if ok {
			x.setDeliveryHeaders(&ds[0])
			a := deliveryWriter{exchange: x, ds: ds, fenced: ds}
			a.write(data, 1)
		}
		return ok
	})
	if err == nil && !x.headerWritten {
		x.writeNoContent()
	}
	return nil, err
}

// setDeliveryHeaders copies a delivery's metadata and application headers into the response headers.
func (x *exchange) setDeliveryHeaders(d *delivery.Delivery) {
	m, h := d.Message, x.w.Header()
	for name, value := range m.Headers {
		switch name {
		case "traceparent", "tracestate":
			h.Set(name, value)
		default:
			h.Set(api.HeaderPrefix+name, value)
		}
	}
	h.Set(api.HeaderToken, d.Token)
	h.Set(api.HeaderQueue, m.Queue)
	h.Set(api.HeaderPriority, strconv.Itoa(m.Level))
	h.Set(api.HeaderKey, url.PathEscape(m.Key)) // escaped as in a publish
	h.Set(api.HeaderSeq, strconv.FormatUint(m.Seq, 10))
	h.Set(api.HeaderAttempt, strconv.Itoa(m.Attempt))
	h.Set(api.HeaderMaxAttempts, strconv.Itoa(m.MaxAttempts))
	h.Set(api.HeaderSnoozes, strconv.Itoa(m.Snoozes))
	h.Set(api.HeaderCost, strconv.FormatInt(m.DeclaredCost(), 10))
	if m.TimeLimit > 0 {
		h.Set(api.HeaderTimeout, m.TimeLimit.String())
	}
	if !d.GiveWayAt.IsZero() {
		h.Set(api.HeaderGiveWayAt, d.GiveWayAt.UTC().Format(time.RFC3339Nano))
	}
	h.Set(api.HeaderID, m.ID)
	if m.Kind != "" {
		h.Set(api.HeaderKind, m.Kind)
	}
	headers.SetLock(h, m.Lock, m.LockLimit)
	h.Set(api.HeaderFence, strconv.FormatUint(m.Fence(), 10))
	if x.encodesText {
		h.Set(api.HeaderKey, m.Key)
		if m.Lock != "" {
			h.Set(api.HeaderLock, m.Lock)
		}
		headertext.Encode(h)
	}
	h["Content-Type"] = nil // keeps net/http from guessing a type
	if m.ContentType != "" {
		h.Set("Content-Type", m.ContentType)
	}
}
