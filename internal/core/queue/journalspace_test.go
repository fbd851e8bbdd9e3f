package queue

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
)

const smallJournal = 256 << 10

func TestASnapshotAlwaysFitsIntoTheJournalTwice(t *testing.T) {
	long := strings.Repeat("a \"quoted\" <line>\n", 200)
	for name, how := range map[string]Settlement{
		"backoffs": {Result: Nack, Delay: time.Hour, Reason: long},
		"failures": {Result: Reject, Reason: long},
		"progress": {Pause: journal.Sleeping, Delay: time.Hour, Progress: api.JSON(strconv.Quote(long))},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStream(t, fair(1))
			s.q.SetJournalBytes(smallJournal)
			for i := range 500 {
				s.publishWithLock(fmt.Sprint("p0.user", i), fmt.Sprint("order", i))
			}
			for jobs := s.next(1); len(jobs) > 0; jobs = s.next(1) {
				for step := range 16 {
					s.q.ChargeStep(s.now, jobs[0].Seq, StepCost{fmt.Sprint(step), 1})
				}
				s.end(jobs[0], how)
			}
			s.wantStoppedBy(api.StoreJournal)
			begun, estimate := len(s.q.state.Back), s.q.state.JobBytes()
			if size := len(strconv.Quote(string(s.q.state.Encode()))); size > smallJournal*3/8 || begun < 100 {
				t.Errorf("%d jobs take %d bytes", begun, size)
			}
			if s.restart(); s.q.state.JobBytes() != estimate {
				t.Errorf("the next leader estimates %d bytes, and the first one %d", s.q.state.JobBytes(), estimate)
			}
			s.q.SetJournalBytes(smallJournal)
			s.now = s.now.Add(time.Hour)
			for _, seq := range s.effects().GivenUp {
				s.q.DeadLettered(seq)
			}
			if s.endAll(Settlement{Result: Ack}); s.q.state.Finished.Floor() != 501 || s.q.state.JobBytes() != 0 {
				t.Errorf("job %d has not ended, and %d bytes are left", s.q.state.Finished.Floor(), s.q.state.JobBytes())
			}
		})
	}
}

func TestATenantStopsBeforeItsFailedJobsFillTheJournal(t *testing.T) {
	s := sharingStorage(t)
	s.q.SetJournalBytes(smallJournal)
	s.publish(repeat(500, "p0.busy")...)
	failure := Settlement{Result: Reject, Reason: strings.Repeat("x", 4000)}
	s.endAll(failure)
	s.wantStoppedBy(api.StoreJournal)
	s.publish(repeat(20, "p0.quiet")...)
	if runs := s.endAll(failure); runs != 20 {
		t.Errorf("%d of the quiet tenant's 20 jobs ran", runs)
	}
	if first, again := s.q.TakeFailure(s.last).Why, s.q.TakeFailure(s.last).Why; first != failure.Reason || len(again) != maxReasonBytes {
		t.Errorf("the first write of a dead letter gets %d bytes of its error, and the next one %d", len(first), len(again))
	}
}
