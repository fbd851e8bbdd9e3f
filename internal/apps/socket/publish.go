package socket

import (
	"net/http"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
)

// payloadLimit returns the maximum payload size for this request, in bytes. It includes the NATS server's limit only if
// the payload will not be compressed, because that limit applies to the stored size.
func (x *exchange) payloadLimit() int64 {
	limit := x.limits.bodyBytes
	if most := x.queue.Limits.MaxPayload; most > 0 {
		limit = min(limit, most)
	}
	if x.queue.Compress != nil || x.compress {
		return limit
	}
	if most := x.Agent.MaxStored(); most > 0 {
		limit = min(limit, most)
	}
	return limit
}

func payloadTooLarge(q *config.Queue, limit int64) *api.Error {
	setting := "limits.max_payload"
	switch { // the agent learns the server's limit when it connects, and sets that of an embedded one when it starts
	case limit < q.Limits.MaxPayload:
		setting = "max_payload of the NATS server, and restart the agent. If the server is embedded, only the restart is missing"
	case limit != q.Limits.MaxPayload:
		setting = "max_payload of the NATS server (if the server is embedded, raise the queue's limits.max_payload), and restart the agent"
	}
	return newError(api.CodePayloadTooLarge, "a job of queue %s is limited to %d bytes: store the data elsewhere and publish a reference to it, or raise %s", q.Name, limit, setting)
}

// takeDelivery returns the token by which a publisher names its running job, or "". It removes that header from the
// request, because it is not a field of the new job.
func (x *exchange) takeDelivery() string {
	token := x.r.Header.Get(api.HeaderDelivery)
	x.r.Header.Del(api.HeaderDelivery)
	return token
}

// markFollowUp records in p whether the publish continues the work of the delivery with the given token.
func (x *exchange) markFollowUp(p *broker.Publication, token string) {
	if token != "" && x.Book != nil {
		x.Book.CountPublish(token, p)
	}
}

// handlePublish stores the request body as one job in the queue.
func (x *exchange) handlePublish() (any, error) {
	if err := x.authorizePublish(); err != nil {
		return nil, err
	}
	d, token := newDraft(x.queue), x.takeDelivery()
	if err := d.readHeaders(x.r.Header); err != nil {
		return nil, err
	}
	if err := x.readEncoding(d); err != nil {
		return nil, err
	}
	x.compress = d.Compress
	limit := x.payloadLimit()
	data, err := x.readPayload(limit, func() *api.Error { return payloadTooLarge(x.queue, limit) })
	if err != nil {
		return nil, err
	}
	d.Data = data
	if err := d.extractKey(x.r.Header); err != nil {
		return nil, err
	}
	x.warnLookalikeHeaders()
	x.warnMissingKey(&d.Publication)
	x.markFollowUp(&d.Publication, token)
	// The job has arrived in full, so store it even if the client disconnects now.
	receipt, err := x.Agent.Publish(x.workCtx, x.queue.Name, d.Publication)
	if err != nil {
		return nil, err
	}
	x.writeJSON(http.StatusCreated, api.Published{
		Queue: x.queue.Name, Priority: receipt.Level, Key: d.Key, Seq: receipt.Seq, Delayed: receipt.Delayed, Duplicate: receipt.Duplicate,
	})
	return nil, nil
}
