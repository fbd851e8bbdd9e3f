package node

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/delivered"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

const (
	// repeatReportAfter is when the leaders hear of an ended agent's deliveries a second time. One of its takes may have been
	// waiting at a leader, or on its way there.
	repeatReportAfter = 3 * time.Second
	// maxReportTries limits the tries of a report that fails although the queue has a leader.
	maxReportTries = 3
)

// OpenRecord starts this agent's record of deliveries. In the background, it has the leaders return the jobs that earlier
// agents have not delivered. Call it before the socket answers.
func (n *Node) OpenRecord() {
	prefix := strings.TrimSuffix(n.notePaths()[0], "handover") + "delivered."
	earlier := delivered.Earlier(prefix)
	var err error
	if n.record, err = delivered.Create(prefix, n.Client.Boot()); err != nil {
		n.Log.Info("deliveries cannot be recorded, so a kill of this agent can cost a job an attempt without a run", "error", err)
	}
	if len(earlier) == 0 {
		return
	}
	var reports sync.WaitGroup
	for _, q := range n.Settings().Queues {
		resume := n.holdTakes(&q)
		reports.Go(func() {
			n.reportDeliveries(q.Name, earlier)
			resume()
			select {
			case <-time.After(repeatReportAfter):
				n.reportDeliveries(q.Name, earlier)
			case <-n.Life.Done():
			}
		})
	}
	n.Go(func() {
		reports.Wait()
		for i := 0; n.Life.Err() == nil && i < len(earlier); i++ {
			earlier[i].Delete()
		}
	})
}

// holdTakes keeps the capsules from taking jobs of a queue with a single active consumer. A take under a new lease would count
// every running job as lost.
func (n *Node) holdTakes(q *config.Queue) (resume func()) {
	var finishes []func()
	for _, c := range n.Roster().Readers(q.Name) {
		if q.SingleActiveConsumer {
			finish := c.Reserve(q.Name)
			finishes = append(finishes, func() { finish(nil) })
		}
	}
	return func() {
		for _, finish := range finishes {
			finish()
		}
	}
}

// reportDeliveries waits until the queue has a leader. If a report fails all the same, the jobs return after ack_wait.
func (n *Node) reportDeliveries(name string, earlier []*delivered.Past) {
	for _, past := range earlier {
		report := leader.Do{Delivered: past.Of(name)}
		for tries := 0; tries < maxReportTries && n.Life.Err() == nil; {
			if _, err := n.AskLeader(n.Life, name, report); err == nil {
				break
			} else if n.Member(name).Position().Leader != "" {
				tries++
			}
		}
	}
}

// NoteDeliveries records jobs before they are written to an app.
func (n *Node) NoteDeliveries(ds []delivery.Delivery) {
	var room [16]queue.Holding
	for len(ds) > 0 {
		name, jobs := ds[0].Message.Queue, room[:0]
		for ; len(ds) > 0 && ds[0].Message.Queue == name; ds = ds[1:] {
			jobs = append(jobs, queue.Holding{Seq: ds[0].Message.Seq, Take: ds[0].Message.Take})
		}
		if err := n.record.Add(name, jobs); err != nil {
			n.Log.Warn("deliveries can no longer be recorded, so a kill of this agent can cost a job an attempt without a run", "error", err)
		}
	}
}

// closeRecord deletes the record if the leaders have heard of every job that this agent has not delivered.
func (n *Node) closeRecord(ctx context.Context) {
	if n.Client.Connected() && ctx.Err() == nil {
		n.record.Delete()
	}
	n.record.Close()
}
