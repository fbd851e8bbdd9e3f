package leader

import (
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// Purge asks to finish messages. A leader does a part of it at a time.
type Purge struct {
	Key    *string `json:"key,omitempty"`    // only this tenant's; nil: all
	ID     string  `json:"id,omitempty"`     // only those with this id of their publisher's; "": all
	Cancel bool    `json:"cancel,omitempty"` // also those that apps work on; else only those that wait
	From   uint64  `json:"from"`             // where to begin
	Until  uint64  `json:"until"`            // the newest message to remove; 0: the newest there is
	Most   int     `json:"most"`             // 0: all
}

// purgePage is how many messages one part of a purge looks at. A part whose answer comes too late is asked for again, and what it removed the
// first time is not counted: so it is small.
const purgePage = 512

// purgeRead returns the read for the next part. One tenant's messages are read by their subjects, unless a publisher has written a key
// in a way of its own.
func (l *leader) purgeRead(p *Purge) queue.Read {
	r := queue.Read{Filter: ">", From: p.From, Max: purgePage}
	if p.From == p.Until {
		r.Max = 1
	}
	if p.Key != nil && *p.Key != "" && len(l.m.invalidSubjects) == 0 {
		if token, err := names.EncodeKey(*p.Key); err == nil {
			r.Filter = "*." + token
		}
	}
	return r
}

func (l *leader) handlePurge(p *Purge, reply func(*Answer)) {
	if p.Until == 0 {
		p.Until = l.q.Known()
	}
	if p.From == 0 {
		p.From = l.q.State().Finished.Floor()
	}
	l.w.Read(l.purgeRead(p), func(messages []*queue.Message, complete bool, err error) {
		if l.isStopped() || err != nil {
			return // whoever asked asks again
		}
		a := Answer{Until: p.Until}
		for _, m := range messages {
			if m.Seq > p.Until || p.Most > 0 && a.Removed+a.Running == p.Most {
				complete = true
				break
			}
			a.Next = m.Seq + 1
			l.admit(m)
			switch {
			case p.Key != nil && queue.AddressOf(l.q.Definition(), m.Line).Key != *p.Key, p.ID != "" && m.ID != p.ID:
			case !p.Cancel:
				if l.q.Remove(m, journal.Purged) {
					a.Removed++
				}
			default:
				switch running, ok := l.q.Cancel(m); {
				case running:
					a.Running++
				case ok:
					a.Removed++
				}
			}
		}
		if complete || a.Next > p.Until {
			a.Next = 0
		}
		if a.Next == 0 && a.Removed+a.Running == 0 { // a replaced leader must not answer before its successor
			l.proveLeadership()
		}
		l.commit(func() { reply(l.stampAnswer(a)) })
		l.makeProgress()
	})
}
