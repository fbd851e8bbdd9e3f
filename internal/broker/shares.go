package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/broker/lanes"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// StepOverhead is about how many bytes a stored step takes besides its name and value.
const StepOverhead = 200

// copiesWait is how long a closing client waits for JetStream to copy its events into the queues.
const copiesWait = 3 * time.Second

// meteredStores lists the stores that are streams in which NATS can count a tenant's messages.
var meteredStores = []api.Store{api.StoreJobs, api.StoreDelayed, api.StoreDead, api.StoreSteps}

// Shares measures what tenants hold of one queue's streams, for fair_share.storage. It is safe for concurrent use.
type Shares struct {
	// Changed is signalled when a tenant has reached or left its share, as far as this agent's writes show.
	Changed chan struct{}
	// Died is signalled when this agent has stored a dead letter.
	Died   chan struct{}
	meters map[api.Store]*shares.Meter
}

// Shares returns the meters of the named queue. They cause no request until they are used.
func (c *Client) Shares(queue string) *Shares {
	if s, ok := c.shares.Load(queue); ok {
		return s.(*Shares)
	}
	s := &Shares{Changed: make(chan struct{}, 1), Died: make(chan struct{}, 1), meters: map[api.Store]*shares.Meter{}}
	add := func(store api.Store, stream, before, after string) {
		metered := shares.Stream{
			Wire: c.wire, Name: stream, OwnSubjects: store != api.StoreJobs, Agents: c.Agents,
			SparesSmall: store == api.StoreDead || store == api.StoreSteps,
			Filter:      func(token string) string { return before + token + after },
			Changed:     func() { loop.Signal(s.Changed) },
		}
		if store == api.StoreDelayed {
			metered.UsableBytes = func(limit int64) int64 { return delays.UsableBytes(limit, c.wire.MaxPayload()) }
		}
		if store == api.StoreJobs {
			metered.DeadLetters = s.meters[api.StoreDead]
		}
		s.meters[store] = shares.New(metered)
	}
	add(api.StoreDead, c.names.DeadStream(queue), c.names.DeadPrefix(queue)+"*.", ".*")
	add(api.StoreJobs, c.names.Stream(queue), c.names.SubjectPrefix(queue)+"*.", "")
	add(api.StoreDelayed, c.names.DelayStream(queue), c.names.DelayPrefix(queue)+"*.*.", ".*")
	add(api.StoreSteps, c.names.StepStream(queue), c.names.StepPrefix(queue)+"*.", ".*.*")
	kept, _ := c.shares.LoadOrStore(queue, s)
	return kept.(*Shares)
}

// Reports returns what the queue's leader should know about the tenants at their share. Call it after each signal of
// Changed, and once a second while it returns any.
func (s *Shares) Reports() (reports []storage.Report) {
	for _, store := range meteredStores {
		for token, pressure := range s.meters[store].Pressures() { // order does not matter: the reports are independent
			key, _ := names.DecodeKey(token)
			reports = append(reports, storage.Report{Key: key, Store: store, Pressure: pressure})
		}
	}
	return reports
}

// Holdings asks NATS what a tenant holds of each stream that the queue has. Errors wrap those of package wire.
func (s *Shares) Holdings(ctx context.Context, q *config.Queue, key string) (all []api.Holding, err error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return nil, err
	}
	for _, store := range meteredStores {
		if store == api.StoreSteps && q.Steps == nil || store == api.StoreDead && !q.DeadLetters.Enabled {
			continue
		}
		if h, err := s.meters[store].Holding(ctx, store, token); err == nil {
			if store == api.StoreJobs && storage.HoldsWholeRing(q) {
				h.AtShare = storage.Store{Used: h.Used, Limit: h.Limit}.AsRing(s.meters[store].DeadLetters(ctx)).PressureOf(h.Held) >= storage.AtShare
			}
			all = append(all, h)
		} else if !errors.Is(err, wire.ErrStreamMissing) {
			return nil, err
		}
	}
	return all, nil
}

// AdmitStep reports whether the tenant's pressure in the stream of steps is below the limit. If so, it counts a step of
// the given size, and the caller must call done after the write.
func (s *Shares) AdmitStep(key string, size int, limit storage.Pressure) (done func(), ok bool) {
	token, _ := names.EncodeKey(key) // cannot fail: the key comes from a job's subject
	permit, ok := s.meters[api.StoreSteps].Admit(token, int64(size+StepOverhead), limit)
	return permit.Done, ok
}

// HasRoomForFirstSteps reports whether the steps that are being written leave the room that is kept for jobs with steps.
func (s *Shares) HasRoomForFirstSteps(ctx context.Context) bool {
	return s.meters[api.StoreSteps].Satisfies(ctx, func(stream storage.Store) bool { return stream.FreeForFirstSteps() >= 0 })
}

// waitForCopies gives JetStream time to copy the events that this agent has admitted. No other agent can count them
// until then, so this agent's successor would grant their tenant a second share.
func (c *Client) waitForCopies() {
	ctx, cancel := context.WithTimeout(context.Background(), copiesWait)
	defer cancel()
	for _, s := range c.shares.Range {
		if c.wire.NC.IsConnected() {
			s.(*Shares).meters[api.StoreJobs].WaitForCopies(ctx)
		}
	}
}

// shareLimit returns the tenant's pressure from which one of the queue's stores refuses p.
func (c *Client) shareLimit(q *config.Queue, store api.Store, p *Publication) storage.Pressure {
	continuesWork := p.FromHandler || p.FanOut.Count > 0 && c.Shares(q.Name).meters[store].LastSeen().AdmitsFanOut(p.FanOut)
	return storage.PublishLimit(q.FairShare.Storage, continuesWork)
}

// admitEvent returns an error if the tenant of the event m has reached its limit in a subscriber's jobs, even after that queue
// has removed its finished jobs. The caller must end the permits, also after an error.
func (c *Client) admitEvent(m *nats.Msg, token string, p *Publication, subscribers []config.Queue) (permits []shares.Permit, err error) {
	for i := range subscribers {
		q := &subscribers[i]
		if !q.FairShare.Storage {
			continue
		}
		meter, size := c.Shares(q.Name).meters[api.StoreJobs], int64(m.Size()+q.SubscriptionBytes())
		limit := c.shareLimit(q, api.StoreJobs, p)
		permit, ok := meter.Admit(token, size, limit)
		if !ok && c.publisherOf(q.Name).AskLeader(lanes.CapacityRequest{}) == lanes.Freed {
			permit, ok = meter.Admit(token, size, limit)
		}
		if !ok {
			c.counters.Refused.Add(q.Name, wire.FullShare)
			message := fmt.Sprintf("this tenant holds its share of the storage of queue %s, which subscribes to the topic. No queue got the event. "+
				"Emit it again when some of the tenant's jobs have ended, or raise that queue's limits", q.Name)
			if meter.IsByCount(token, limit) {
				message += ". " + wire.CountShareAdvice
			}
			return permits, &api.Error{Code: api.CodeQueueFull, Reason: api.ReasonShare, Message: message}
		}
		permits = append(permits, permit)
	}
	return permits, nil
}
