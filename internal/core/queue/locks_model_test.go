package queue

import (
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// lockModel knows every job, and says by the rules of locks which ones may start.
type lockModel struct {
	*stream
	def     config.Queue
	all     []*Message
	out     map[uint64]Taken // also cancelled ones that still have their slots
	started map[uint64]bool
	done    map[uint64]bool
	until   map[uint64]time.Time
	paused  bool // tenant a
	kinds   bool // whether kinds are paused in this run
	stopped []api.PausedKind
}

func (o *lockModel) address(m *Message) Address { return AddressOf(&o.def, m.Line) }

func (o *lockModel) hasSlot(m *Message) bool { return o.out[m.Seq].Message != nil }

func (o *lockModel) expired(m *Message) bool { return !m.Expires.IsZero() && !m.Expires.After(o.now) }

func (o *lockModel) count(is func(*Message) bool) (n int) {
	for _, m := range o.all {
		if is(m) {
			n++
		}
	}
	return n
}

func (o *lockModel) waits(m *Message) bool {
	return !o.done[m.Seq] && !o.hasSlot(m) && !o.until[m.Seq].After(o.now) && !o.expired(m)
}

func (o *lockModel) isStopped(m *Message) bool {
	return slices.Contains(o.stopped, api.PausedKind{Kind: m.Kind})
}

func (o *lockModel) ready(m *Message) bool {
	key := o.address(m).Key
	running := o.count(func(other *Message) bool { return o.hasSlot(other) && o.address(other).Key == key })
	if most := o.def.ConcurrencyPerKey; !o.waits(m) || most > 0 && running >= most || o.paused && key == "a" && o.def.KeysApart() {
		return false
	}
	if o.isStopped(m) {
		return false
	}
	if m.Lock == "" || o.started[m.Seq] {
		return true
	}
	holders := o.count(func(other *Message) bool {
		return other.Lock == m.Lock && o.started[other.Seq] && (o.hasSlot(other) || !o.done[other.Seq] && !o.expired(other))
	})
	// Jobs with the same tenant, level and lock start in their order. The manual makes no exception for paused kinds.
	earlier := o.count(func(other *Message) bool {
		return other.Lock == m.Lock && other.Seq < m.Seq && o.address(other) == o.address(m) && !o.started[other.Seq] && o.waits(other)
	})
	return holders < max(m.LockLimit, 1) && earlier == 0
}

func (o *lockModel) publish(t *rapid.T) {
	m := o.store(rapid.SampledFrom([]string{"p0.a", "p0.a", "p0.b", "p0.c", "p1.a", "p1.b", "d.a"}).Draw(t, "line"))
	m.Lock = rapid.SampledFrom([]string{"x", "x", "x", "y", ""}).Draw(t, "lock")
	m.LockLimit = rapid.SampledFrom([]int{0, 0, 2, 3}).Draw(t, "limit")
	if o.kinds {
		m.Kind, m.LockLimit = rapid.SampledFrom([]string{"", "mail", "sms"}).Draw(t, "kind"), map[string]int{"y": 2}[m.Lock]
	}
	switch rapid.IntRange(0, 9).Draw(t, "rare header") {
	case 8:
		m.Expires = o.now.Add(2 * time.Second)
	case 9:
		m.Delay, o.until[m.Seq] = time.Second, o.now.Add(time.Second)
	}
	o.all = append(o.all, m)
	o.q.Stored(m.Line, m.Mark(), "")
	o.q.Admit(o.now, m)
}

// pull takes one job at a time, and reports whether there was any.
func (o *lockModel) pull(t *rapid.T) bool {
	got := o.next(1)
	if ghosts := o.count(func(m *Message) bool { return o.q.state.Finished.Has(m.Seq) && o.q.locks.table.IsBlocked(m.Seq) }); ghosts > 0 {
		t.Fatalf("%d ended jobs count as blocked", ghosts)
	}
	for _, m := range o.all {
		if o.ready(m) && !o.waitsForIsolation(m, len(got) > 0) && !o.reservedForAnother(m) && (len(got) == 0 || o.address(m).Level < got[0].Level) {
			t.Fatalf("%d (%s, lock %q) is ready, and the take got %d jobs", m.Seq, m.Line, m.Lock, len(got))
		}
	}
	o.noteStarts(t, got)
	return len(got) > 0
}

// reservedForAnother reports whether a job's lock waits for a tenant that is at a limit, but not paused, and has started a job before.
// The tests in locks_turns_test.go bound how long that lasts.
func (o *lockModel) reservedForAnother(m *Message) bool {
	return m.Lock != "" && !o.started[m.Seq] && o.count(func(other *Message) bool {
		at := o.address(other)
		limited := (!o.ready(other) || o.waitsForIsolation(other, false)) && (!o.paused || at.Key != "a")
		busy := o.count(func(own *Message) bool { return o.started[own.Seq] && o.address(own) == at }) > 0
		return other.Lock == m.Lock && at != o.address(m) && o.q.locks.table.HasOffer(other.Seq) && limited && busy
	}) > 0
}

// waitsForIsolation reports whether crash isolation may keep a ready job from an idle worker. A quarantined tenant runs one job at a time
// in each level. Isolated jobs also yield to others for a while, together with the jobs that are behind them.
func (o *lockModel) waitsForIsolation(m *Message, anotherStarted bool) bool {
	alone := o.count(func(other *Message) bool {
		return o.out[other.Seq].Isolation == journal.Alone && o.address(other) == o.address(m)
	})
	return alone > 0 || anotherStarted && countIsolatedReady(o.q.jobs.Level(o.address(m).Level)) > 0
}

func (o *lockModel) noteStarts(t *rapid.T, got []Taken) {
	for _, m := range got {
		if !o.ready(o.all[m.Seq-1]) {
			t.Fatalf("%d (%s, lock %q) has started, and is not ready", m.Seq, m.Line, m.Lock)
		}
		o.out[m.Seq], o.started[m.Seq] = m, true
	}
}

// isolate begins or ends a quarantine, or lets a worker pull that cannot take isolated jobs.
func (o *lockModel) isolate(t *rapid.T) {
	switch rapid.IntRange(0, 4).Draw(t, "isolation") {
	case 0:
		o.quarantine()
	case 1:
		o.q.saveAccount("a", journal.Account{})
	default:
		o.noteStarts(t, o.nextAtABusyWorker(1))
	}
}

func (o *lockModel) end(seq uint64, result Result, delay time.Duration) {
	r, _ := o.q.jobs.Delivery(seq)
	for range 2 { // a repeated settlement frees nothing twice
		o.q.Settle(o.now, &Settlement{Seq: seq, Delivery: r.Token(), Result: result, Delay: delay})
	}
	delete(o.out, seq)
	o.q.DeadLettered(seq)
	o.until[seq], o.done[seq] = o.now.Add(delay), o.done[seq] || result == Ack || result == Reject
}

func (o *lockModel) control() {
	set := api.QueueControls{PausedKinds: o.stopped}
	if o.paused {
		set.PausedKeys = []api.PausedKey{{Key: "a"}}
	}
	if o.q.Control(set); !o.q.HasListing() {
		o.list()
	}
}

// clean removes from the stream what the queue chooses, and wants all of that to be finished.
func (o *lockModel) clean(t *rapid.T) {
	o.q.Audit()
	o.fill()
	o.q.NoteBegins(0)
	op, _ := o.q.Clean(o.now, true, Litter{Most: 1}, 1)
	o.messages = slices.DeleteFunc(o.messages, func(m *Message) bool {
		gone := op.Kind == journal.Clean && (m.Seq < op.Seq && journal.Covers(op.Line, m.Line) || slices.Contains(op.Seqs, m.Seq))
		if gone && !o.done[m.Seq] && !o.expired(m) {
			t.Fatalf("%d is removed, and has not ended", m.Seq)
		}
		return gone
	})
}

// evict wants the oldest waiting job of the lowest level to go, blocked or not.
func (o *lockModel) evict(t *rapid.T) {
	for turn := 0; ; turn = testloop.Next(turn) {
		o.fill()
		victims, verdict := o.q.Evictable(o.now, Newcomer{Line: "p0.a", Size: 1, Messages: 1})
		if verdict == Unread {
			continue
		}
		for _, v := range victims {
			for _, m := range o.all {
				level, own := o.address(m).Level, o.address(v).Level
				if !o.done[m.Seq] && !o.hasSlot(m) && !o.expired(m) && (level > own || level == own && m.Seq < v.Seq) {
					t.Fatalf("%d is evicted before %d", v.Seq, m.Seq)
				}
			}
			o.done[v.Seq] = o.q.Remove(v, journal.Evicted)
		}
		return
	}
}

func (o *lockModel) operate(t *rapid.T) {
	switch rapid.IntRange(0, 6).Draw(t, "operation") {
	case 0:
		o.restart()
		o.control()
		for _, m := range o.messages { // the leader's scan for ids shows it every message
			o.q.Admit(o.now, m)
		}
	case 1:
		o.def.FairShare.Enabled = !o.def.FairShare.Enabled
		o.q.Reload(o.now, o.def)
		o.list()
	case 2:
		o.list()
	case 3:
		o.paused = !o.paused
		o.control()
	case 4:
		o.clean(t)
	case 5:
		o.evict(t)
	case 6:
		if len(o.all) > 0 {
			m := rapid.SampledFrom(o.all).Draw(t, "cancelled")
			o.q.Cancel(m)
			o.done[m.Seq] = true
		}
	}
}

func TestLocksAgainstAModel(t *testing.T) { checkLocks(t, false, false) }

func TestLocksAndCrashIsolationAgainstAModel(t *testing.T) { checkLocks(t, true, false) }

func TestPausedKindsAgainstAModel(t *testing.T) { checkLocks(t, false, true) }

func TestPausedKindsAndCrashIsolationAgainstAModel(t *testing.T) { checkLocks(t, true, true) }

func checkLocks(t *testing.T, crashes, kinds bool) {
	rapid.Check(t, func(t *rapid.T) {
		def := fair(2)
		def.AckWait, def.FairShare.Enabled, def.ConcurrencyPerKey = time.Minute, rapid.Bool().Draw(t, "fair"), rapid.IntRange(0, 2).Draw(t, "cap")
		o := &lockModel{stream: newStream(t, def), def: def, out: map[uint64]Taken{}, started: map[uint64]bool{}, done: map[uint64]bool{},
			until: map[uint64]time.Time{}, kinds: kinds}
		for range rapid.IntRange(20, 120).Draw(t, "steps") {
			if kinds && rapid.IntRange(0, 7).Draw(t, "pause") == 7 {
				o.stopped = rapid.SampledFrom([][]api.PausedKind{{{Kind: "mail"}}, {{Kind: "sms"}}, {{Kind: "mail"}, {Kind: "sms"}}, nil}).Draw(t, "kinds")
				o.control()
			}
			if crashes {
				o.isolate(t)
			}
			switch step := rapid.IntRange(0, 1009).Draw(t, "step") * 7 % 10; {
			case step < 3:
				o.publish(t)
			case step < 6:
				o.pull(t)
			case step < 8 && len(o.out) > 0:
				seq := rapid.SampledFrom(slices.Sorted(maps.Keys(o.out))).Draw(t, "settled")
				result := rapid.SampledFrom([]Result{Ack, Ack, Ack, Reject, Nack, Snooze, Unused}).Draw(t, "result")
				o.end(seq, result, map[Result]time.Duration{Nack: time.Second, Snooze: time.Second}[result])
			case step < 9:
				o.now = o.now.Add(300 * time.Millisecond)
				o.q.GiveUp(o.now)
			default:
				o.operate(t)
			}
		}
		o.paused, o.stopped, o.now = false, nil, o.now.Add(5*time.Second)
		o.control()
		for more := true; more || len(o.out) > 0; more = o.pull(t) {
			for _, seq := range slices.Sorted(maps.Keys(o.out)) {
				o.end(seq, Ack, 0)
			}
		}
		if left := o.count(func(m *Message) bool { return !o.q.state.Finished.Has(m.Seq) }); left > 0 || len(o.q.state.Locks)+o.q.locks.table.Contending() > 0 {
			t.Fatalf("%d jobs are left; locks are in use: %t", left, len(o.q.state.Locks)+o.q.locks.table.Contending() > 0)
		}
		if q := o.q; q.backlog.Waiting() != 0 || q.rereads.size != 0 || q.keyed && len(q.shares) > 0 {
			t.Fatalf("%d jobs count as waiting, %d bytes and %d shares are left", q.backlog.Waiting(), q.rereads.size, len(q.shares))
		}
	})
}
