package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

var (
	mustRunAlone = journal.Past{Isolation: journal.Alone, Losses: aloneLosses}
	suspected    = journal.Past{Isolation: journal.Suspect, Losses: suspectLosses}
	crashAlone   = Settlement{Result: Lost, Crashed: true, Witness: SawNobody}
)

// inherit starts a new leader, whose journal has n more jobs that wait for their second attempt. It returns the last one.
func (s *stream) inherit(n int, line string, past journal.Past) *Message {
	for range n {
		s.q.state.Apply(&journal.Op{Kind: journal.Back, Seq: s.store(line).Seq, Line: line, Attempt: 1, Past: past})
	}
	s.restart()
	return s.newest()
}

// takeAt starts one job at the given agent.
func (s *stream) takeAt(boot string, accepts Accepts) Taken {
	s.t.Helper()
	for range 9 {
		for _, r := range s.q.Reads() { // as at a leader, waiting requests are served before further reads return
			s.answer(r)
		}
		s.take++
		if job, ok := s.q.Next(s.now, &Taker{Boot: boot, Take: s.take, Accepts: accepts}); ok {
			return job
		}
	}
	s.t.Fatalf("no job starts at %s", boot)
	return Taken{}
}

// askWhileBusy lets an agent without an idle worker take a job, and returns the advice that it gets.
func (s *stream) askWhileBusy(boot string) Advice {
	s.takeAt(boot, AcceptsShared)
	return s.q.Advise(s.now, boot)
}

// runOneByOne runs n jobs of one second each on a single worker, and returns their tenants' keys.
func (s *stream) runOneByOne(n int) (keys string) {
	for range n {
		job := s.takeAt("w", AcceptsAlone)
		s.pass(time.Second)
		s.end(job, Settlement{Result: Ack})
		keys += job.Key
	}
	return keys
}

// besideABacklog returns a queue in which n jobs of the tenant a must run alone, and the tenant b has many ordinary jobs.
func besideABacklog(t *testing.T, n int) *stream {
	s := newStream(t, retrying(1, 9))
	s.inherit(n, "p0.a", mustRunAlone)
	s.publish(repeat(50, "p0.b")...)
	return s
}

func TestADrainThatTimesOutIsRepeatedOnlyAfterProgressAndForTwiceAsLong(t *testing.T) {
	s := besideABacklog(t, 1)
	for _, timeout := range []time.Duration{firstDrainTimeout, 2 * firstDrainTimeout} {
		blocker := s.takeAt("w", AcceptsShared)
		expect.Equal(t, "the advice for a second agent", s.askWhileBusy("other"), AskAgain)
		s.pass(timeout - time.Second)
		expect.Equal(t, "just before the timeout", s.q.Advise(s.now, "w"), Drain)
		s.pass(time.Second)
		expect.Equal(t, "at the timeout", s.q.Advise(s.now, "w"), AskAgain)
		s.pass(maxCooldown)
		expect.Equal(t, "while the same jobs run", s.askWhileBusy("w"), AskAgain)
		s.end(blocker, Settlement{Result: Ack})
		s.pass(time.Second)
	}
	s.q.Control(api.QueueControls{Paused: &api.Said{}})
	expect.Equal(t, "in a paused queue", s.q.Advise(s.now, "w"), NoAdvice)
}

func TestADrainEndsWithItsAgentOrItsJob(t *testing.T) {
	s := besideABacklog(t, 1)
	s.askWhileBusy("dying")
	s.now = s.now.Add(s.q.def.AckWait + 1)
	s.q.GiveUp(s.now)
	expect.Equal(t, "the advice for the next agent", s.askWhileBusy("w"), Drain)
	s.q.Cancel(s.messages[0])
	s.pass(time.Second)
	s.askWhileBusy("w")
	expect.Equal(t, "the agent that drains for a cancelled job", s.q.isolation.draining, "")
}

func TestOrdinaryJobsGetTwiceTheTimeOfThoseThatRunAlone(t *testing.T) {
	s := besideABacklog(t, 7)
	expect.Equal(t, "the starts", s.runOneByOne(17), "aaaaa"+"bbbbbbbbbb"+"aa")
	expect.Equal(t, "the cooldown after the last two", s.q.isolation.cooldownEnd.Sub(s.q.at), 4*time.Second)
}

func TestACrashAndItsRestartCostOneTenantsShare(t *testing.T) {
	// Two of the eight agents may run a job alone. That is the share of six of the 24 tenants, so five more periods must pass.
	s := newStream(t, retrying(1, 9))
	s.inherit(1, "p0.a", mustRunAlone)
	for i := range 3 * 23 {
		s.publish(fmt.Sprint("p0.t", i%23))
	}
	for i := range 8 {
		s.askWhileBusy(fmt.Sprint("w", i))
	}
	s.end(s.takeAt("w0", AcceptsAlone), crashAlone)
	s.pass(time.Second)
	s.askWhileBusy("w1") // this is not the worker that has crashed
	s.pass(restartTimeout - time.Second)
	expect.Equal(t, "the cooldown", s.q.isolation.cooldownEnd.Sub(s.q.at), 5*restartTimeout)
}

func TestAJobThatHangsAloneBlocksTheNextOneForAMinute(t *testing.T) {
	s := besideABacklog(t, 2)
	s.takeAt("w", AcceptsAlone)
	s.pass(aloneCountedFor - time.Second)
	expect.Equal(t, "the starts", s.runOneByOne(2), "ba")
}

func TestSuspectsObeyTheStarvationGuardAndTheHeadroom(t *testing.T) {
	def := fair(2)
	def.StarvationGuard, def.Limits.InFlight, def.Limits.Headroom = 3, 2, 1
	s := newStream(t, def)
	s.inherit(4, "p1.a", suspected)
	s.publish(repeat(7, "p0.b")...)
	expect.Equal(t, "the starts", s.runOneByOne(9), "bbbabbbab")
	s.wantStarts(s.next(9), 3)
}

func TestAnIsolatedJobIsTheOnlyOneInItsAnswer(t *testing.T) {
	s := besideABacklog(t, 2)
	s.messages[0].Expires = s.now
	for range 2 { // each of the two messages has to be read again
		s.q.HasWork(s.now)
		s.fill()
	}
	s.wantStarts(s.q.Take(s.now, journal.Delivery{Boot: "w", Take: 1}, 0, 3), 2)
	s.wantStarts(s.q.Take(s.now, journal.Delivery{Boot: "w", Take: 2}, 0, 3), 3, 4, 5)
}

func TestTheHighestLevelAndThenTheStrictestIsolationResumeFirst(t *testing.T) {
	s := newStream(t, fair(2))
	s.inherit(1, "p1.a", journal.Past{Pause: journal.GaveWay, Isolation: journal.Alone})
	s.inherit(1, "p0.b", journal.Past{Pause: journal.GaveWay})
	s.inherit(1, "p0.c", journal.Past{Pause: journal.GaveWay, Isolation: journal.Suspect})
	s.inherit(1, "p0.d", mustRunAlone)
	s.q.SetJournalBytes(1) // only jobs that have begun may start
	expect.Equal(t, "the starts", s.runOneByOne(4), "dcba")
}

func TestNoWorkerIsDrainedForAJobThatTheQueuesRateHoldsBack(t *testing.T) {
	def := fair(1)
	def.Limits.Rate = config.Rate{Starts: 1, Per: time.Hour}
	s := newStream(t, def)
	s.inherit(1, "p0.a", mustRunAlone)
	s.publish("p0.b")
	expect.Equal(t, "the advice after the last token is used", s.askWhileBusy("w"), AskAgain)
}
