package broker

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// againMark begins the id of a message that follows a withdrawn one. No encoded key begins so.
	againMark = "=again:"
	// checkedTogether bounds the duplicates in one request to the leader.
	checkedTogether = 64
)

// errOwnWithdrawn answers a publish whose first try may have been stored and withdrawn since. To store it again would undo that.
var errOwnWithdrawn = fmt.Errorf("%w: a job with this id has been withdrawn, and may have been this one", wire.ErrOutcomeUnknown)

// duplicate is a message that JetStream has not stored, because an earlier one had its id.
type duplicate struct {
	queue *config.Queue
	msg   *nats.Msg
	ack   wire.PubAck
	done  func(wire.PubAck, error)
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
func (c *Client) enterOnce(q *config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
	if c.Lead == nil || !claimsID(m.Header) {
		c.enter(*q, m, done)
		return
	}
	c.enter(*q, m, func(ack wire.PubAck, err error) {
		if err != nil || !ack.Duplicate {
			done(ack, err)
			return
		}
		list, _ := c.duplicates.LoadOrStore(q.Name, &duplicates{c: c})
		list.(*duplicates).add(duplicate{q, m, ack, done})
	})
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
		m := list[i].msg
		token := m.Subject[strings.LastIndexByte(m.Subject, '.')+1:]
		holders[i] = queue.Holder{Seq: list[i].ack.Sequence, ID: token + ":" + m.Header.Get(headers.ID)}
	}
	standings, err := ds.c.Standings(context.Background(), list[0].queue.Name, holders)
	if err != nil { // to say "duplicate" could lose the job
		for _, d := range list {
			d.done(wire.PubAck{}, fmt.Errorf("%w: the id was published before, and no leader can say whether that job was cancelled", wire.ErrOutcomeUnknown))
		}
		return nil
	}
	for i, s := range standings {
		d, id := list[i], againMark+strconv.FormatUint(s.Withdrawn, 36)
		if s.Withdrawn == 0 || d.msg.Header.Get(headers.MsgID) == id {
			d.done(d.ack, nil)
			continue
		}
		if d.ack.Repeated {
			d.done(wire.PubAck{}, errOwnWithdrawn)
			continue
		}
		again := &nats.Msg{Subject: d.msg.Subject, Header: maps.Clone(d.msg.Header), Data: d.msg.Data}
		again.Header[headers.MsgID] = []string{id}
		ds.c.enterOnce(d.queue, again, d.done)
	}
	return list[len(holders):]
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
