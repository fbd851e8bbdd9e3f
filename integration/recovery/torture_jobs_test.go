//go:build long

package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// A torturePublisher sends jobs of all kinds into one queue through random agents, and cancels or replaces some.
type torturePublisher struct {
	*torture
	queue   string
	random  *rand.Rand
	cancels sync.WaitGroup
}

// run publishes until ctx ends.
func (p *torturePublisher) run(ctx context.Context) {
	defer p.cancels.Wait()
	pace := time.NewTicker(30 * time.Millisecond)
	defer pace.Stop()
	for n := 0; n < torturePublishes && ctx.Err() == nil; n++ {
		<-pace.C
		m := client.Message{ID: fmt.Sprint(p.queue, "-", n), Key: fmt.Sprint("tenant", p.random.IntN(8))}
		if p.queue == "fair" {
			m.Priority = strconv.Itoa(p.random.IntN(3))
		}
		if p.random.IntN(12) == 0 {
			p.publishVersions(ctx, m)
		} else {
			p.publishOne(ctx, m)
		}
	}
}

// drawDelay delays some jobs of the queue fair.
func (p *torturePublisher) drawDelay() time.Duration {
	if p.queue != "fair" {
		return 0
	}
	return time.Duration(max(p.random.IntN(6)-3, 0)) * time.Second
}

func (p *torturePublisher) publishOne(ctx context.Context, m client.Message) {
	job := acceptedJob{id: m.ID, kind: "quick"}
	if kinds, roll := []string{"slow", "flaky", "flaky", "bad", "snoozes", "throttled"}, p.random.IntN(30); roll < len(kinds) {
		job.kind = kinds[roll]
	}
	if p.queue == "ordered" && !p.prefetches {
		job.lane = m.Key
	}
	m.Delay = p.drawDelay()
	// Half of the cancellations come at once. The others meet the job as it falls due, runs or backs off.
	cancel, at := p.random.IntN(8) == 0, p.random.IntN(len(p.admins))
	after := time.Duration(p.random.IntN(2)) * (m.Delay + time.Duration(p.random.IntN(40))*time.Millisecond)
	if accepted := p.send(ctx, m, job); accepted != nil && cancel {
		p.cancels.Go(func() {
			time.Sleep(after)
			p.cancel(ctx, p.admins[at], m, accepted)
		})
	}
}

// publishVersions publishes one id three times. Each version may be delayed, and the first may be an ordinary publish.
func (p *torturePublisher) publishVersions(ctx context.Context, m client.Message) {
	var older []*acceptedJob
	var failed []string
	for version := range 3 {
		m.Delay = p.drawDelay()
		if version > 0 || p.random.IntN(2) == 0 {
			m.Replace = "true"
		}
		id := fmt.Sprint(m.ID, ".v", version)
		asked := time.Now()
		accepted := p.send(ctx, m, acceptedJob{id: id, kind: "quick", rivals: failed})
		p.ledger.amend(func() {
			for _, job := range older {
				if !job.optional { // a publish that failed may have been stored
					job.optional, job.removalAsked = true, asked
				}
				if accepted != nil && job.replaced.IsZero() {
					job.replaced = time.Now()
				}
			}
		})
		if accepted != nil {
			older = append(older, accepted)
		} else {
			failed = append(failed, id)
		}
	}
}

// send returns nil unless the job was accepted: nothing is promised for the others.
func (p *torturePublisher) send(ctx context.Context, m client.Message, job acceptedJob) *acceptedJob {
	p.publishing.RLock()
	defer p.publishing.RUnlock()
	m.Data = []byte(job.id + " " + job.kind)
	if m.Delay > 0 {
		job.due = time.Now().Add(m.Delay)
	}
	if _, err := p.clients[p.random.IntN(len(p.clients))].Publish(ctx, p.queue, m); err != nil {
		return nil
	}
	return p.ledger.accept(job)
}

func (p *torturePublisher) cancel(ctx context.Context, admin *client.Client, m client.Message, job *acceptedJob) {
	p.publishing.RLock()
	defer p.publishing.RUnlock()
	if ctx.Err() != nil {
		return
	}
	asked := time.Now()
	removed, err := admin.Cancel(ctx, p.queue, api.CancelRequest{ID: m.ID, Key: &m.Key})
	p.ledger.amend(func() {
		job.cancellation = fmt.Sprintf("%s, after %v: %+v, %v", asked.Format(ledgerClock), time.Since(asked).Round(time.Millisecond), removed, err)
		job.cancelled = err == nil && removed.Waiting+removed.Running > 0
		job.optional = job.cancelled || err != nil
		job.removalAsked = asked
	})
}
