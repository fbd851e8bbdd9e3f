package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/ids"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// againMark begins the id of a message that follows a withdrawn one. No encoded key begins so.
	againMark = "=again:"
	// checkedTogether bounds the duplicates in one request to the leader.
	checkedTogether = 64
	// expectedPause is the pause before the leader is asked again about a delayed job that is being published.
	expectedPause = 5 * time.Millisecond
)

// errOwnWithdrawn answers a publish whose first try may have been stored and withdrawn since. To store it again would undo that.
var errOwnWithdrawn = fmt.Errorf("%w: a job with this id has been withdrawn, and may have been this one", wire.ErrOutcomeUnknown)

// duplicate is a message that JetStream has not stored, because an earlier one had its id.
type duplicate struct {
	queue      *config.Queue
	msg        *nats.Msg
	coversBoth bool // see Publication.coversBoth
	ack        wire.PubAck
	done       func(Receipt, error)
}

// narrow removes from a standing what it says about jobs of the other form, unless the duplicate's id covers both forms.
func (d *duplicate) narrow(s *queue.Standing) {
	switch {
	case d.coversBoth:
	case !isStandIn(d.msg.Header):
		s.Delayed, s.Expected = ids.Claim{}, false
	case s.Delayed.Taken:
		s.Withdrawn = d.ack.Sequence
	}
}

// duplicates asks a queue's leader whether those earlier messages still hold their ids: JetStream does not know that one was
// cancelled or purged. If so, the new message is stored under an id made of the withdrawn one's sequence. Every publisher derives
// the same id, so they still suppress each other. Duplicates keep their order.
type duplicates struct {
	c *Client

	mu      sync.Mutex
	waiting []duplicate
	busy    bool // checkAll runs
}

// enterOnce is enter for a published message: it is a duplicate only of a job that was not withdrawn.
func (c *Client) enterOnce(q *config.Queue, m *nats.Msg, coversBoth bool, done func(Receipt, error)) {
	e := c.entranceOf(q.Name)
	level, standIn := queue.AddressOf(q, strings.TrimPrefix(m.Subject, e.prefix)).Level, isStandIn(m.Header)
	stored := func(ack wire.PubAck, err error) {
		duplicated := ack.Duplicate && (standIn || headers.HasWindow(m.Header)) // else of its own first try
		switch {
		case err != nil:
			done(Receipt{}, err)
		case !duplicated || c.Lead == nil:
			done(Receipt{Seq: ack.Sequence, Level: level, Duplicate: duplicated}, nil)
		default:
			list, _ := c.duplicates.LoadOrStore(q.Name, &duplicates{c: c})
			list.(*duplicates).add(duplicate{q, m, coversBoth, ack, done})
		}
	}
	if standIn { // it is worth no room
		e.writer.Store(m, rulesOf(q).terms, stored)
		return
	}
	e.enter(rulesOf(q), m, stored)
}

func (ds *duplicates) add(d duplicate) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.waiting = append(ds.waiting, d)
	if !ds.busy {
		ds.busy = true
		go ds.checkAll()
	}
}

func (ds *duplicates) checkAll() {
	for {
		ds.mu.Lock()
		list := ds.waiting
		ds.waiting, ds.busy = nil, len(list) > 0
		ds.mu.Unlock()
		if len(list) == 0 {
			return
		}
		for len(list) > 0 {
			list = ds.check(list)
		}
	}
}

// check answers or stores the first duplicates of a list, and returns the rest.
func (ds *duplicates) check(list []duplicate) []duplicate {
	standings, unread, err := ds.settledStandings(list[:min(len(list), checkedTogether)])
	if err != nil { // to say "duplicate" could lose the job
		for _, d := range list {
			d.done(Receipt{}, fmt.Errorf("%w: the id was published before, and no leader can say whether that job was cancelled", wire.ErrOutcomeUnknown))
		}
		return nil
	}
	for i := range standings {
		if unread[i] != nil {
			list[i].done(Receipt{}, fmt.Errorf("%w: the id was published before, and that message cannot be read: %w", wire.ErrOutcomeUnknown, unread[i]))
		} else {
			ds.decide(list[i], &standings[i])
		}
	}
	return list[len(standings):]
}

// settledStandings asks for the standings until no delayed job is expected under one of the ids. unread has the error of each holder that
// had to be read.
func (ds *duplicates) settledStandings(list []duplicate) (standings []queue.Standing, unread []error, err error) {
	name, holders := list[0].queue.Name, make([]queue.Holder, len(list))
	for i := range holders {
		holders[i] = queue.Holder{Seq: list[i].ack.Sequence, ID: idOf(list[i].msg)}
	}
	for end := time.Now().Add(ids.ExpectedFor); ; time.Sleep(expectedPause) {
		if standings, err = ds.c.Standings(context.Background(), name, holders); err != nil {
			return nil, nil, err
		}
		unread = ds.c.markStandIns(name, holders, standings)
		for i := range standings {
			list[i].narrow(&standings[i])
		}
		if !slices.ContainsFunc(standings, func(s queue.Standing) bool { return s.Expected }) || time.Now().After(end) {
			return standings, unread, nil
		}
	}
}

// decide answers a duplicate, or stores it under the next id.
func (ds *duplicates) decide(d duplicate, s *queue.Standing) {
	id := againMark + strconv.FormatUint(s.Withdrawn, 36)
	r := Receipt{Level: ds.c.levelOf(d.queue, d.msg.Subject), Duplicate: true}
	switch {
	case s.Withdrawn == 0 || !s.Delayed.Taken && d.msg.Header.Get(headers.MsgID) == id:
		r.Seq, r.Duplicate = d.ack.Sequence, d.coversBoth || !isStandIn(d.msg.Header)
		d.done(r, nil)
	case s.Delayed.Taken:
		if !s.Delayed.Entered {
			r.Delayed, r.Level = s.Delayed.Holder, queue.AddressOf(d.queue, s.Delayed.Line).Level
		}
		d.done(r, nil)
	case d.ack.Repeated && !isStandIn(d.msg.Header):
		d.done(Receipt{}, errOwnWithdrawn)
	default:
		again := &nats.Msg{Subject: d.msg.Subject, Header: maps.Clone(d.msg.Header), Data: d.msg.Data}
		again.Header[headers.MsgID] = []string{id}
		ds.c.enterOnce(d.queue, again, d.coversBoth, d.done)
	}
}

// Standings asks a queue's leader about the holders of ids. An older leader knows nothing against any of them.
func (c *Client) Standings(ctx context.Context, name string, holders []queue.Holder) ([]queue.Standing, error) {
	answer, err := c.Lead(ctx, name, leader.Do{Standings: holders}.Optional())
	if err != nil {
		return nil, err
	}
	standings := make([]queue.Standing, len(holders))
	copy(standings, answer.Standings)
	return standings, nil
}
