package leader

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	simDedup = 20 * sec
	// simConcurrent is how much later than a version a job may be stored, and still be replaced by it.
	simConcurrent = 500 * ms
)

// mixed is a fault profile in which jobs are delayed, have ids and TTLs, replace each other, and are cancelled while they are delayed.
func mixed(w *faultProfile) {
	w.mixed, w.messages = true, 2
	w.alsoDefine(func(def *config.Queue) { def.DedupWindow = simDedup })
}

// simOriginal is a job in the stream of delayed ones.
type simOriginal struct {
	job     queue.DelayedJob
	of      *jobRecord
	revived bool // the server has forgotten its deletion
}

// headers is what a publisher has said about a job, and what it was answered.
type headers struct {
	name     string // its id
	handle   string
	due      time.Duration
	expires  time.Duration // 0: never
	lock     string
	limit    int // of the lock
	replaces *queue.Replacement
	claimed  time.Duration // when its publisher heard that it holds its id; 0: never
	barred   time.Duration // when somebody was told that it will not start; 0: never
}

func timeOf(d time.Duration) time.Time {
	if d == 0 {
		return time.Time{}
	}
	return epoch.Add(d)
}

func (s *sim) anyAgent() *simAgent { return s.agents[s.r.Intn(len(s.agents))] }

// publishMixed publishes a job with any combination of headers.
func (s *sim) publishMixed(line string) {
	h := s.drawLock()
	if s.p(0.5) {
		h.due = s.now + s.between(ms, 2*sec)
	}
	if s.p(0.2) {
		h.expires = s.now + s.between(ms, 3*sec)
	}
	if s.p(0.6) {
		h.name = fmt.Sprint(s.r.Intn(2))
	}
	a := s.anyAgent()
	if h.name == "" || s.p(0.5) {
		a.run(func() { a.store(line, h) })
		return
	}
	key := delayed.Key(line, h.name)
	a.run(func() {
		a.member.Do(Do{Newest: &key}, func(r *Answer) {
			if r != nil && r.Newest != nil {
				h.replaces = &queue.Replacement{Turn: r.Newest.Turn + 1, Line: line, Since: a.Now(), ID: key}
				a.store(line, h)
			}
		})
	})
}

// store stores a job, and tells the leader as a publisher does.
func (a *simAgent) store(line string, h headers) {
	published := a.Now()
	call(a, func(v *simServer) (*jobRecord, error) {
		if h.due == 0 {
			return v.storeFor(line, v.s.check.published(line, h)).of, nil
		}
		h.handle = names.NewHandle(epoch.Add(h.due))
		h.handle = fmt.Sprintf("%s%04d", h.handle[:len(h.handle)-4], len(v.s.check.all)) // the same in every run
		f := v.s.check.published(line, h)
		job := delayed.Job{Handle: h.handle, Line: line, ID: h.name, Published: published}
		f.original = &simOriginal{job: queue.DelayedJob{Job: job, Expires: timeOf(h.expires), Replaces: h.replaces}, of: f}
		v.delayed = append(v.delayed, f.original)
		if v.s.p(0.3) {
			v.s.at(h.due+v.s.between(0, 200*ms)-100*ms, func() { v.s.cancelDelayed(f) })
		}
		return f, nil
	}, func(f *jobRecord, err error) {
		switch {
		case err != nil:
		case h.replaces != nil:
			a.announceVersion(f)
		case h.name != "" && f.original != nil:
			a.member.Do(Do{Delays: &Delays{Published: &f.original.job}}, func(r *Answer) {
				if r != nil && r.Ruling != nil && !r.Ruling.Taken {
					a.s.check.claimed(f)
				}
			})
		}
	})
}

func (a *simAgent) announceVersion(f *jobRecord) {
	version := *f.replaces
	version.Seq, version.Handle = f.seq, f.handle
	if f.handle != "" {
		version.Seq = 0
	}
	a.member.Do(Do{Replace: &version}, func(r *Answer) {
		if r != nil && r.State == "" {
			a.s.check.replacedBy(f)
		}
	})
}

// cancelDelayed does what a tracker does: it reads an original, and has the leader end the job.
func (s *sim) cancelDelayed(f *jobRecord) {
	a := s.leading()
	if a == nil || a.dead || !a.member.Leads() {
		return
	}
	l, began := a.member.lead, s.now
	f.cancelled = true
	call(a, func(v *simServer) (bool, error) { return slices.Contains(v.delayed, f.original), nil }, func(stored bool, _ error) {
		job := f.original.job
		if job.Due = began >= f.due; !stored || !l.isReady() || l.q.Delayed(a.Now()).Outdates(epoch.Add(began)) {
			return
		}
		if l.q.IDs(a.Now()).EndDelayed(&job.Job, journal.Cancelled) {
			l.commitAndAwaitRemovals(func() { f.barred = s.now })
		}
	})
}

// move is the mover of an agent that leads. It may die or stand still between any two steps.
func (a *simAgent) move() {
	again := func() { a.after(a.s.between(20*ms, 100*ms), a.move) }
	if !a.member.Leads() {
		again()
		return
	}
	ask := Delays{ReadAfter: &delayed.Stamp{Boot: a.boot, At: a.Now()}}
	call(a, func(v *simServer) (due []*simOriginal, err error) {
		for _, o := range v.delayed {
			if o.of.due <= v.s.now {
				due = append(due, o)
			}
		}
		return due, nil
	}, func(due []*simOriginal, _ error) {
		if len(due) == 0 {
			again()
			return
		}
		for _, o := range due {
			ask.Due = append(ask.Due, o.job)
			ask.Due[len(ask.Due)-1].Due = true
		}
		a.member.Do(Do{Delays: &ask}, func(r *Answer) {
			for i, o := range due {
				if r != nil && r.Ruling != nil && len(r.Ruling.Enter) > 0 && r.Ruling.Enter[i] {
					a.copyIn(o)
				}
			}
			again()
		})
	})
}

func (a *simAgent) copyIn(o *simOriginal) {
	call(a, func(v *simServer) (bool, error) {
		if at, ok := v.copied[o.of]; !ok || v.s.now > at+simDedup {
			v.copied[o.of] = v.s.now
			v.storeFor(o.job.Line, o.of)
		}
		return true, nil
	}, func(_ bool, err error) {
		if err != nil {
			return
		}
		a.RemoveDelayed(delayed.Removal{Handle: o.job.Handle}, func(err error) {
			if err == nil {
				a.member.Do(Do{Delays: &Delays{Moved: []string{o.job.Handle}}}, func(*Answer) {})
			}
		})
	})
}

// RemoveDelayed implements World.
func (a *simAgent) RemoveDelayed(r delayed.Removal, done func(error)) {
	call(a, func(v *simServer) (bool, error) {
		v.delayed = slices.DeleteFunc(v.delayed, func(o *simOriginal) bool {
			if o.job.Handle == r.Handle && v.s.w.revives && r.Why == journal.Cancelled && !o.revived {
				v.s.at(v.s.now+v.s.between(ms, 2*simDedup), func() { o.revived, v.delayed = true, append(v.delayed, o) })
			}
			return o.job.Handle == r.Handle
		})
		return true, nil
	}, func(_ bool, err error) { done(err) })
}

// forgetCopies leaves what a server knows after a restart: the ids of the messages that are still stored.
func (v *simServer) forgetCopies() {
	for f := range v.copied { // each by itself
		if !slices.ContainsFunc(v.msgs, func(m *simMessage) bool { return m.of == f && m.gone == 0 }) {
			delete(v.copied, f)
		}
	}
}

func (f *jobRecord) sameID(other *jobRecord) bool {
	return f != other && f.name != "" && f.name == other.name && f.line[3:] == other.line[3:]
}

// claimed is called when a delayed job's publisher hears that its id was free.
func (c *check) claimed(f *jobRecord) {
	if c.s.now >= f.due || f.cancelled { // it may have entered or ended before anybody asked
		return
	}
	f.claimed = c.s.now
	for _, other := range c.all {
		versions := func(v *jobRecord) bool { return v.sameID(f) && v.replaces != nil }
		if other.sameID(f) && other.claimed > 0 && c.s.now < other.at+simDedup/2 && !other.cancelled && other.expires == 0 && !slices.ContainsFunc(c.all, versions) &&
			!c.inheritedWindowEnded(other) {
			c.fail("id held twice", "messages %d and %d", other.id, f.id)
		}
	}
}

// inheritedWindowEnded reports whether a job has reused the id of a withdrawn job whose window has ended since. An id's window counts
// from its first publish.
func (c *check) inheritedWindowEnded(f *jobRecord) bool {
	return slices.ContainsFunc(c.all, func(first *jobRecord) bool {
		if !first.sameID(f) || first.original == nil || !first.cancelled && first.expires == 0 {
			return false
		}
		end := first.original.job.Published.Sub(epoch) + simDedup
		return f.at < end && end <= c.s.now
	})
}

// replacedBy is called when a version's publisher is answered. Jobs that were stored before that one was published must not start.
func (c *check) replacedBy(version *jobRecord) {
	if version.finished && version.given == 0 { // it has ended before the leader heard of its wish
		return
	}
	for _, f := range c.all {
		if f.sameID(version) && f.barred == 0 && timeOf(f.at).Before(version.replaces.Since) && (f.replaces == nil || f.replaces.Turn < version.replaces.Turn) {
			f.barred = c.s.now
		}
	}
}

// checkStart is called for a delivery of a take that was sent at a time.
func (c *check) checkStart(f *jobRecord, sent time.Duration) {
	switch {
	case c.s.now < f.due:
		c.fail("early", "message %d", f.id)
	case f.resumed: // A job that gave way counts as still running, so neither its TTL nor a newer version stops it.
	case f.expires > 0 && sent > f.expires:
		c.fail("delivered after its TTL", "message %d", f.id)
	case f.barred > 0 && sent > f.barred:
		c.fail("delivered after its end", "message %d", f.id)
	}
}

// checkEnd is called when the journal ends a job that no app has finished.
func (c *check) checkEnd(f *jobRecord, why string) {
	newer := func(v *jobRecord) bool {
		return v.sameID(f) && v.replaces != nil && (f.replaces != nil || f.at <= v.at+simConcurrent+4*sec)
	}
	switch {
	case why == journal.Expired && (f.expires == 0 || c.s.now < f.expires),
		why == journal.Cancelled && !f.cancelled,
		why == journal.Replaced && !slices.ContainsFunc(c.all, newer),
		why == journal.Superfluous && !slices.ContainsFunc(c.all, f.sameID):
		c.fail("lost", "message %d is %s without a reason", f.id, why)
	}
}

// recordDecision is called for each entry of a delayed job in the journal.
func (c *check) recordDecision(handle string, d *journal.Delayed) {
	if d == nil || d.Why == "" || strings.HasPrefix(handle, journal.GonePrefix) {
		return
	}
	f := c.all[slices.IndexFunc(c.all, func(f *jobRecord) bool { return f.handle == handle })]
	if f.original.revived && d.Why == journal.Superfluous {
		return
	}
	if c.checkEnd(f, d.Why); f.outs > 0 {
		c.fail("ended twice", "message %d has run, and is %s among the delayed ones", f.id, d.Why)
	}
	f.finished = true
}
