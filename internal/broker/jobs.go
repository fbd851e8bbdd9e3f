package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/finder"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

// reportTimeout is how long the agent waits for the leader to accept a report.
const reportTimeout = time.Second

// Tracking returns a factory for job trackers, to be called each time this agent becomes a queue's leader. A tracker
// answers job lookups and writes the queue's history. It runs on the given loop, which must be this agent's event loop
// for the queue. The parse function must convert stored messages in the same way as the leader does.
func (c *Client) Tracking(loop *loop.Loop, parse func(*wire.Stored) *queue.Message) func(leader.Term) leader.Tracker {
	parts := tracker.Dependencies{Wire: c.wire, Names: c.names, Dead: c.Dead, Delays: c.Delays, Loop: loop, Life: c.life, Parse: parse, Warn: c.throttled.Warn}
	return func(term leader.Term) leader.Tracker { return tracker.New(parts, term) }
}

// initJobs creates c.Jobs, which looks up jobs, and subscribes it to the messages in which queue leaders announce that
// a job has ended. The subscription ends when the connection is closed.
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

// LastSeq returns the sequence of the newest message in a queue's stream. The queue's leader may not know that message
// yet.
func (c *Client) LastSeq(ctx context.Context, queue string) (uint64, error) {
	info, err := c.wire.Info(ctx, c.names.Stream(queue), "", 0)
	if err != nil {
		return 0, err
	}
	return info.State.LastSeq, nil
}

// report sends a one-way notification to the job tracker that runs on the queue's leader. It waits for at most
// reportTimeout for the leader's answer, and ignores the answer's content.
func (c *Client) report(queue string, q tracker.Query) error {
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	_, err := c.Lead(ctx, queue, leader.Do{Jobs: tracker.Encode(q)})
	return err
}

// requestFreeSpace asks a queue's leader to free space in JetStream's store, after JetStream has refused a job because
// the store is full. The leader then shrinks the queue's history and releases the space that it has reserved.
// requestFreeSpace does not block, and sends at most one request per reportTimeout for each queue.
func (c *Client) requestFreeSpace(queue string) {
	if _, busy := c.freeingSpace.LoadOrStore(queue, true); busy {
		return
	}
	go func() {
		_ = c.report(queue, tracker.Query{StoreFull: true}) // the next refused publish tries again
		time.AfterFunc(reportTimeout, func() { c.freeingSpace.Delete(queue) })
	}()
}
