package leader

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// Peek is a request to list waiting jobs without taking them. The jobs are ordered by level, and by arrival within a
// level.
type Peek struct {
	Max   int     `json:"max"`
	Level *int    `json:"level,omitempty"` // only this level; nil means all
	Key   *string `json:"key,omitempty"`   // only this tenant; nil means all
	Sure  bool    `json:"sure,omitempty"`  // first wait until the leader knows of every confirmed publish
}

// peekPage limits the messages in one read of a peek. peekPages limits the reads for each subject filter.
const (
	peekPage  = 256
	peekPages = 40
)

// peek collects waiting jobs for a [Peek] request, and replies with them. It starts at the given priority level, and
// continues with the lower priorities until it has p.Max jobs. The "found" argument holds the jobs that were collected
// from higher levels.
func (l *leader) peek(p *Peek, level int, found []queue.Taken, reply func(*Answer)) {
	for p.Level != nil && level != *p.Level && level < l.q.Definition().Levels {
		level++
	}
	if level >= l.q.Definition().Levels || len(found) >= p.Max {
		reply(l.stampAnswer(Answer{Taken: found}))
		return
	}
	reads := l.q.Unfinished(level, p.Key)
	open, here := len(reads)+1, []queue.Taken(nil)
	done := func(got []queue.Taken) {
		here = append(here, got...)
		if open--; open > 0 {
			return
		}
		slices.SortFunc(here, func(a, b queue.Taken) int { return cmp.Compare(a.Seq, b.Seq) })
		l.peek(p, level+1, append(found, here[:min(len(here), p.Max-len(found))]...), reply)
	}
	for _, r := range reads {
		r.Max = p.Max
		l.peekPaged(p, r, peekPages, nil, done)
	}
	done(nil)
}

// peekPaged collects the waiting jobs that match a [Peek] request by reading the stream page by page, starting with the
// read r. It appends the jobs to the "found" slice, and passes that slice to the callback. It stops when it has p.Max
// jobs, reaches the end of the stream, or has read the given number of pages.
func (l *leader) peekPaged(p *Peek, r queue.Read, pages int, found []queue.Taken, done func([]queue.Taken)) {
	r.Max = min(2*r.Max, peekPage)
	l.w.Read(r, func(messages []*queue.Message, complete bool, err error) {
		if l.isStopped() || err != nil {
			return // the requester times out and retries
		}
		now := l.w.Now()
		for _, m := range messages {
			a := queue.AddressOf(l.q.Definition(), m.Line)
			if l.q.Ready(now, m.Seq) && !l.q.HasExpired(now, m) && (p.Key == nil || *p.Key == a.Key) && len(found) < p.Max {
				found = append(found, queue.Taken{Message: m, Level: a.Level, Key: a.Key, Attempt: l.q.State().Back[m.Seq].Attempt + 1})
			}
			r.From = m.Seq + 1
		}
		if complete || len(found) >= p.Max || pages <= 1 {
			done(found)
			return
		}
		l.peekPaged(p, r, pages-1, found, done)
	})
}
