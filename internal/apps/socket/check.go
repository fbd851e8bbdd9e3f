package socket

import (
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/storage"
)

// handleCheck answers as a publish with the same headers would, but stores nothing. The request gives the size of the
// payload in place of the payload.
func (x *exchange) handleCheck() (any, error) {
	if err := x.authorizePublish(); err != nil {
		return nil, err
	}
	number := func(name string, highest int) int64 { return int64(x.query.integer(name, 0, highest, 0)) }
	amount := func(name string) api.Amount {
		const maxBytes = math.MaxInt / 16 // sums cannot overflow
		return api.Amount{Count: number(name, math.MaxInt32), Bytes: number(name+"_bytes", maxBytes)}
	}
	size, pending := number("size", math.MaxInt), storage.Pending{Own: amount("ahead"), Others: amount("others")}
	otherLevels := number("ahead_other_levels", math.MaxInt32)
	if x.query.err != nil {
		return nil, x.query.err
	}
	d, token := newDraft(x.queue), x.takeDelivery()
	if err := d.readHeaders(x.r.Header); err != nil {
		return nil, err
	}
	x.compress = d.Compress
	if limit := x.payloadLimit(); size > limit {
		return nil, payloadTooLarge(x.queue, limit)
	}
	from := x.queue.FairShare.KeyFrom
	keyInPayload := d.Key == "" && from != nil && from.JSON != ""
	if !keyInPayload {
		if err := d.extractKey(x.r.Header); err != nil {
			return nil, err
		}
	}
	if token != "" && x.Book != nil {
		all := pending.All()
		x.Book.PredictPublish(token, &d.Publication, api.Amount{Count: all.Count + 1, Bytes: all.Bytes + size})
	}
	prospect := broker.Prospect{Publication: d.Publication, Size: int(size), Pending: pending, OtherLevels: otherLevels, UnknownKey: keyInPayload}
	duplicate, err := x.Agent.CheckPublish(x.r.Context(), x.queue.Name, prospect)
	return api.Checked{Duplicate: duplicate}, err
}
