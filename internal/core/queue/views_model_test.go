package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// stateInJournal derives a job's state from the journal alone.
func (o *holdsModel) stateInJournal(seq uint64) jobs.State {
	_, running := o.q.state.Out[seq]
	switch back, returned := o.q.state.Back[seq]; {
	case o.q.state.Finished.Has(seq):
		return jobs.Finished
	case running:
		return jobs.Running
	case !returned:
		return jobs.Fresh
	case back.Final != "":
		return jobs.GivenUp
	case back.Until.After(o.now):
		return jobs.BackingOff
	}
	return jobs.Ready
}

// checkViews counts again whatever the queue counts as it goes.
func (o *holdsModel) checkViews() {
	for _, key := range []string{"a", "b", "c"} {
		o.checkTenantView(key)
	}
	size, capped := 0, 0
	for _, m := range o.q.rereads.fetched {
		size += m.Size
	}
	for _, t := range o.q.tenants {
		if t.capped {
			capped++
		}
	}
	o.require(o.q.rereads.size == size, "the cache knows its size", o.q.rereads.size, size)
	o.require(o.q.cappedTenants == capped && (capped == 0 || o.q.Tight()), "tenants at their limit are counted", o.q.cappedTenants, capped)

	status := o.q.Numbers(o.now, 9)
	o.require(slices.IsSortedFunc(status.Keys, func(a, b KeyNumbers) int {
		return b.Waiting + b.InFlight + b.Later - a.Waiting - a.InFlight - a.Later
	}), "the largest tenants come first", status.Keys)
	if limit := o.q.def.Limits.InFlight; limit > 0 {
		o.require(status.Levels[0].Runnable+status.Levels[1].Runnable+len(o.running) <= limit, "runnable jobs fit into the free slots")
	}
	for level := range status.Levels {
		var want demand
		for key, s := range o.q.shares {
			if key.level == level {
				want.inLine += s.demand.inLine
				want.weight += s.demand.weight
			}
		}
		got := o.q.totals.levels[level].demand
		o.require(got.inLine == want.inLine && got.weight == want.weight, "a level is the sum of its shares", got, want)
	}
}

func (o *holdsModel) checkTenantView(key string) {
	in := map[jobs.State][]uint64{}
	for _, m := range o.messages {
		address := AddressOf(&o.q.def, m.Line)
		if address.Key != key {
			continue
		}
		state := o.stateInJournal(m.Seq)
		in[state] = append(in[state], m.Seq)
		o.require(o.q.StateOf(o.now, m.Seq) == state, "a job has the state that the journal implies", m.Seq, state)
		for _, only := range []*string{nil, &key} {
			finds := func(r Read) bool { return r.From <= m.Seq && journal.Covers(r.Filter, m.Line) }
			o.require(state == jobs.Finished || slices.ContainsFunc(o.q.Unfinished(address.Level, only), finds), "a list finds each unfinished job", m.Seq)
		}
	}
	p := o.q.Profile(o.now, key)
	want := tally{waiting: len(in[jobs.Fresh]) + len(in[jobs.Ready]), inFlight: len(in[jobs.Running]), later: len(in[jobs.BackingOff]) + len(in[jobs.GivenUp])}
	o.require(tally{waiting: p.Waiting, inFlight: p.InFlight, later: p.Later} == want, "a tenant's counts are exact", p.KeyNumbers, want)
	o.require(p.Runnable >= 0 && p.Runnable <= p.Waiting && (p.Most == 0 || p.Runnable+p.InFlight <= p.Most), "a tenant's runnable jobs could start", p.KeyNumbers)
	o.require(slices.Equal(o.q.GivenUpOf(key), in[jobs.GivenUp]), "a tenant's failed jobs are found", key)
}

func TestUsageCountsEachKindOfEnd(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	ends := []Settlement{{Result: Ack}, {Result: Ack, Failed: true}, {Result: TimedOut}, {Result: Lost, Crashed: true}, {Result: Snooze, Delay: time.Hour}}
	s.ofKind(len(ends), "p0.a", "mail")
	s.now = s.now.Add(2 * time.Second)
	running := s.next(len(ends))
	s.now = s.now.Add(time.Second)
	for i, job := range running {
		s.settleWith(job, ends[i])
	}
	u := s.q.Profile(s.now, "a").Usage
	if u.Acked != 1 || u.Failed != 3 || u.TimedOut != 1 || u.Crashed != 1 || u.Snoozed != 1 || u.WaitSeconds != 10 || u.AgeSeconds != 10 {
		t.Errorf("the usage is %+v", u)
	}
	for _, after := range []time.Duration{successLife, successLife + 2*time.Second} { // a success counts for twice its job's time longer
		if got, want := s.q.OutcomesOf(s.now.Add(after), "a", "mail"), (Outcomes{Succeeding: after == successLife, FailedInARow: 3, SinceAck: after}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestAnObserverSeesEachChangeWithItsSettlement(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	var got []string
	s.q.Observe(func(c Transition) { got = append(got, fmt.Sprint(c.Seq, c.From, c.To, c.Settlement != nil)) })
	s.publish("p0.a")
	s.ack(s.next(1))
	if want := []string{fmt.Sprint(1, jobs.Fresh, jobs.Running, false), fmt.Sprint(1, jobs.Running, jobs.Finished, true)}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheFootprintCountsTenantsAndJobs(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		def := retrying(1, 9)
		def.FairShare.Enabled = keyed
		s := newStream(t, def)
		s.publish("p0.a", "p0.a", "p0.b", "p0.b")
		running := s.next(3)
		s.ack(running[:1])
		s.settle(running[1], Nack, time.Hour)
		want := Footprint{Tenants: 2, Begun: 2, Bytes: 2*shareBytes + 2*begunJobBytes + finishedJobBytes + 1}
		if !keyed {
			want.Bytes += 2*countedKeyBytes - shareBytes
		}
		if got := s.q.Footprint(); got != want {
			t.Errorf("with fair shares %t: got %+v, want %+v", keyed, got, want)
		}
	}
}
