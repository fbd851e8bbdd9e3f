package leader

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// Each rule of the protocol is needed: without it something goes wrong, and the simulation notices. The seeds are the first ones that
// show it. After a change of the protocol others do: the search goes on from there.
func TestEachRuleIsNeeded(t *testing.T) {
	longtest.Only(t)
	for _, x := range []struct {
		name   string
		broken rule
		seed   int64
		change func(*faultProfile)
	}{
		{"ahead", ruleWriteAhead, 0, func(*faultProfile) {}},
		{"open", ruleOpenTakes, 0, func(*faultProfile) {}},
		{"trust", ruleDropLateAnswers, 42, func(w *faultProfile) { w.only, w.wait, w.credit, w.slow, w.messages = "pause", sec, 1, 0, 15 }},
		{"intent", ruleDeadLetterIntent, 95, func(w *faultProfile) { w.only, w.nack, w.busy, w.messages = "crash", 0.8, 0.8, 3 }},
		{"resolve", ruleResolve, 0, func(w *faultProfile) { calm(w); w.simTiming, w.unsure, w.calm = fast, 0.02, false }},
		{"cut", ruleDetectTruncation, 8, func(w *faultProfile) { w.power = true }},
		{"starting", ruleAskNewerLeader, 0, calm},
		{"barrier", ruleBarrier, 7, func(w *faultProfile) { w.nack = 0.5 }},
		{"by", ruleAckOwner, 37, func(*faultProfile) {}},
		{"backoff", ruleBackoff, 8, func(w *faultProfile) { w.ban = true }},
		{"room", ruleFullStore, 0, func(w *faultProfile) { w.room, w.messages, w.loss, w.late, w.only = 12, 4, 0, 0, "none" }},
		{"ends", ruleEndsBeforeCleanup, 0, func(w *faultProfile) { withHistory(w); w.ring, w.messages = 8, 3 }},
		{"trim", ruleTrim, 2, func(w *faultProfile) { w.power, w.only, w.messages = true, "server", 6 }},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			w := fair()
			x.change(&w)
			most := max(*simSeeds, 500)
			for seed := x.seed; seed < x.seed+most; seed++ {
				if c := simulate(seed, x.broken, w, nil); len(c.fails) > 0 {
					t.Logf("%s: seed %d: %s", x.name, seed, c.fails[0])
					if with := simulate(seed, 0, w, nil); len(with.fails) > 0 {
						t.Errorf("with the rule, too: seed %d: %s", seed, with.fails[0])
					}
					return
				}
			}
			t.Errorf("without the rule nothing goes wrong in %d runs", most)
		})
	}
}

// depose has a rival begin a term behind the leader's back, and hand out message 1. It returns the deposed leader.
func (s fixture) depose(to journal.Delivery) *leader {
	l := s.leading().member.lead
	out := journal.Op{Kind: journal.Out, Seq: 1, Line: "p0.k1", Delivery: to, Attempt: 1}
	rival := journal.Record{Term: l.term + 1, Lead: true, Seen: l.q.State().Seen, Ops: []journal.Op{out}}
	if _, err := s.srv.append(s.srv.lastJ, rival.Encode(nil)); err != nil {
		s.t.Fatal(err)
	}
	return l
}

// Random runs need these rules only once in hundreds of seeds, so each has a directed scenario that reports whether harm was done.
func TestEachRareRuleIsNeeded(t *testing.T) {
	elsewhere := journal.Delivery{Boot: "z", Take: 1}
	for broken, harm := range map[rule]func(fixture) bool{
		rulePoll: func(s fixture) bool { // a message waits for ever
			s.agents[0].cut[core][in] = s.now + ms
			s.store(1, "p0.k1")
			s.run(5 * sec)
			r, _ := s.take(s.agents[0], Take{Max: 1})
			return len(r.Taken) == 0
		},
		ruleRefusalProof: func(s fixture) (refused bool) { // a good ack is refused
			s.store(1, "p0.k1")
			ack := &Request{Boot: "z", Settle: []queue.Settlement{{Seq: 1, Delivery: elsewhere, Result: queue.Ack}}}
			s.depose(elsewhere).Handle(ack, func(a *Answer) { refused = a.Statuses[0] == queue.Expired }, nil)
			s.run(sec)
			return refused
		},
		ruleCurrentRead: func(s fixture) (copied bool) { // a job is copied that an earlier leader may have cancelled
			a := s.agents[0]
			job := queue.DelayedJob{Handle: names.NewHandle(a.Now()), Line: "p0.k1", Due: true}
			due := Delays{Due: []queue.DelayedJob{job}, ReadAfter: &delayed.Stamp{Boot: "an earlier leader", At: a.Now()}}
			a.member.Do(Do{Delays: &due}, func(r *Answer) { copied = len(r.Ruling.Enter) > 0 })
			s.run(sec)
			return copied
		},
		ruleDelayedEntry: func(s fixture) (copied bool) { // a job is copied, and the next leader would still cancel its original
			a := s.agents[0]
			a.cut[js][out] = s.now + time.Hour
			job := queue.DelayedJob{Handle: names.NewHandle(a.Now()), Line: "p0.k1", Due: true}
			a.member.Do(Do{Delays: &Delays{Due: []queue.DelayedJob{job}}}, func(r *Answer) { copied = r != nil && r.Ruling.Enter[0] })
			s.run(sec)
			return copied
		},
		ruleHeartbeatProof: func(s fixture) bool { // a holder is reassured while another one has its message
			s.store(1, "p0.k1")
			s.hold(s.agents[0], 1, queue.Ack)
			l := s.depose(elsewhere)
			s.run(s.w.wait / 2)
			return l.phase == serving
		},
	} {
		for _, without := range []rule{0, broken} {
			s := newFixture(t, 1)
			s.agents[0].member.o.disabledRules = without
			if got := harm(s); got != (without != 0) {
				t.Errorf("rule %#x, broken %#x: harm is %t", broken, without, got)
			}
		}
	}
}

func TestADeposedLeaderCannotProveThatAJobIsUnfinished(t *testing.T) {
	for _, prove := range []bool{false, true} {
		s, answered := newFixture(t, 1), false
		s.store(1, "p0.k1")
		l := s.depose(journal.Delivery{Boot: "z", Take: 1})
		s.agents[0].run(func() {
			l.handleDo(&Do{Ended: []uint64{1}, ProveUnfinished: prove}, func(a *Answer) { answered = a != nil })
		})
		s.run(sec)
		expect.Equal(t, "the deposed leader has answered", answered, !prove)
	}
}

func TestAWakeWaitsUntilTheJobTableIsRebuilt(t *testing.T) {
	s := newFixture(t, 1)
	l := s.agents[0].member.lead
	for range 1100 { // more than one step loads
		m := s.srv.store("p0.a")
		l.q.Jobs().Apply(0, &journal.Op{Kind: journal.Back, Seq: m.seq, Line: m.line, Attempt: 1, Until: epoch.Add(time.Hour)})
	}
	var answer *Answer
	s.agents[0].run(func() {
		l.q.Forget()
		l.handleDo(&Do{Wake: &queue.Wake{Key: new("other")}}, func(a *Answer) { answer = a })
		expect.Equal(t, "the rest of the table is left for later steps", l.q.Indexing(), true)
		l.startListing()
	})
	s.run(sec)
	expect.Equal(t, "the request is answered", answer != nil, true)
}
