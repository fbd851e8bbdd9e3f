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
	queue *config.Queue
	msg   *nats.Msg
	ack   wire.PubAck
	done  func(Receipt, error)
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
func (c *Client) enterOnce(q *config.Queue, m *nats.Msg, done func(Receipt, error)) {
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
			list.(*duplicates).add(duplicate{q, m, ack, done})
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
	holders := make([]queue.Holder, min(len(list), checkedTogether))
	for i := range holders {
		holders[i] = queue.Holder{Seq: list[i].ack.Sequence, ID: idOf(list[i].msg)}
	}
	standings, unread, err := ds.settledStandings(list[0].queue.Name, holders)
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
	return list[len(holders):]
}

// settledStandings asks for the standings until no delayed job is expected under one of the ids. unread has the error of each holder that
// had to be read.
func (ds *duplicates) settledStandings(name string, holders []queue.Holder) (standings []queue.Standing, unread []error, err error) {
	for end := time.Now().Add(ids.ExpectedFor); ; time.Sleep(expectedPause) {
		if standings, err = ds.c.Standings(context.Background(), name, holders); err != nil {
			return nil, nil, err
		}
		unread = ds.c.markStandIns(name, holders, standings)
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
		r.Seq = d.ack.Sequence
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
		ds.c.enterOnce(d.queue, again, d.done)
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
