package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/nats/finder"
	"github.com/fairlead/fairlead/agent/internal/nats/tracker"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
)

// reportTimeout bounds how long the leader may take to accept a report.
const reportTimeout = time.Second

// Tracking returns what starts the tracker of a queue whose member runs on a loop.
func (c *Client) Tracking(loop *loop.Loop, parse func(*wire.Stored) *queue.Message) func(leader.Term) leader.Tracker {
	parts := tracker.Parts{Wire: c.wire, Names: c.names, Dead: c.Dead, Delays: c.Delays, Loop: loop, Life: c.life, Parse: parse, Warn: c.throttled.Warn}
	return func(term leader.Term) leader.Tracker { return tracker.New(parts, term) }
}

// initJobs makes the finder. Its subscription ends with the connection.
func (c *Client) initJobs() error {
	lead := func(ctx context.Context, queue string, d leader.Do) (*leader.Answer, error) {
		return c.Lead(ctx, queue, d)
	}
	c.Jobs = &finder.Finder{Lead: lead, Inbox: c.wire.NC.NewInbox()}
	if _, err := c.wire.NC.Listen(c.Jobs.Inbox, func(m *nats.Msg) { c.Jobs.Notice(m.Data) }); err != nil {
		return fmt.Errorf("the agent cannot subscribe to job updates in NATS (%w)", err)
	}
	c.Notify(func(up bool) {
		if up {
			c.Jobs.Wake("")
		}
	})
	return nil
}

// LastSeq returns the sequence of the newest message that a queue has stored. Its leader may not have heard of that yet.
func (c *Client) LastSeq(ctx context.Context, queue string) (uint64, error) {
	info, err := c.wire.Info(ctx, c.names.Stream(queue), "", 0)
	if err != nil {
		return 0, err
	}
	return info.State.LastSeq, nil
}

// report tells a queue's tracker something.
func (c *Client) report(queue string, q tracker.Query) error {
	if c.Lead == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	_, err := c.Lead(ctx, queue, leader.Do{Jobs: tracker.Encode(q)}.Optional())
	return err
}

// requestFreeSpace has a queue's history and its ballast give up room after a full store has refused a job. It does not block.
func (c *Client) requestFreeSpace(queue string) {
	if _, busy := c.freeingSpace.LoadOrStore(queue, true); busy {
		return
	}
	go func() {
		_ = c.report(queue, tracker.Query{StoreFull: true}) // the next refusal asks again
		time.AfterFunc(reportTimeout, func() { c.freeingSpace.Delete(queue) })
	}()
}
