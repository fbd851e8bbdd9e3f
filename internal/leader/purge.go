package leader

import (
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Purge is a request to remove or cancel jobs. The leader handles one page of the stream per request, and Answer.Next
// says where to continue.
type Purge struct {
	Key    *string `json:"key,omitempty"`    // only this tenant's jobs; nil means all
	ID     string  `json:"id,omitempty"`     // only jobs that were published with this id; "" means all
	Kind   string  `json:"kind,omitempty"`   // only jobs of this kind
	Cancel bool    `json:"cancel,omitempty"` // include running jobs, not just waiting ones
	From   uint64  `json:"from"`             // the first sequence to look at
	Until  uint64  `json:"until"`            // the last sequence to remove; 0 means the newest
	Most   int     `json:"most"`             // the maximum number of jobs; 0 means no limit
}

// purgePage is how many messages one purge request examines. It is small so that the answer arrives in time. A request
// that times out is repeated, and the jobs that its first attempt removed are then missing from the count.
const purgePage = 512

// purgeRead returns the read request for the next page of messages that a purge has to examine. A purge of one tenant
// normally reads only that tenant's subjects. If this agent has seen a message with an invalid subject, the read covers
// all subjects, because the tenant's filter could miss such a message.
func (l *leader) purgeRead(p *Purge) queue.Read {
	r := queue.Read{Filter: ">", From: p.From, Max: purgePage}
	if p.From == p.Until {
		r.Max = 1
	}
	if p.Key != nil && *p.Key != "" && len(l.m.invalidSubjects) == 0 && l.q.HasListing() {
		if token, err := names.EncodeKey(*p.Key); err == nil {
			r.Filter = "*." + token
		}
	}
	return r
}

// handlePurge removes or cancels the matching jobs in one page of the stream. It replies once the journal has recorded
// those changes.
func (l *leader) handlePurge(p *Purge, reply func(*Answer)) {
	if p.Until == 0 {
		p.Until = l.q.Known()
	}
	if p.From == 0 {
		p.From = l.q.State().Finished.Floor()
	}
	l.w.Read(l.purgeRead(p), func(messages []*queue.Message, complete bool, err error) {
		if l.isStopped() || err != nil {
			return // the requester times out and retries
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
			case p.Key != nil && queue.AddressOf(l.q.Definition(), m.Line).Key != *p.Key, p.ID != "" && m.ID != p.ID, p.Kind != "" && m.Kind != p.Kind:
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
		if a.Next == 0 && a.Removed+a.Running == 0 { // a deposed leader must not be the one to report "nothing found"
			l.proveLeadership()
		}
		l.commit(func() { reply(l.stampAnswer(a)) })
		l.makeProgress()
	})
}
