package queue

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// announce has the queue hear of a stored message, with its headers.
func (s *stream) announce(m *Message) {
	s.q.Stored(m.Line, m.Mark(), "")
	s.q.Admit(s.now, m)
}

// nextVersion returns what a publisher writes into the header of a version of the id "1" of tenant a.
func (s *stream) nextVersion(line string, within time.Duration) *Replacement {
	turn := s.q.IDs(s.now).Newest("a:1").Turn + 1
	return &Replacement{Turn: turn, Line: line, Since: s.now, ID: "a:1", Within: within}
}

// version publishes one more message of that id.
func (s *stream) version(line string, within time.Duration) *Replacement {
	r, m := s.nextVersion(line, within), s.store(line)
	m.ID, m.Replaces, r.Seq = "1", r, m.Seq
	s.q.Stored(line, m.Mark(), "")
	s.q.IDs(s.now).Published(r)
	return r
}

// delayVersion describes a job of that id that is due in a second.
func (s *stream) delayVersion(version *Replacement) *DelayedJob {
	job := &DelayedJob{Handle: names.NewHandle(s.now.Add(time.Second)), Line: "p0.a", ID: "1", Published: s.now, Replaces: version}
	if version != nil {
		version.Handle = job.Handle
	}
	return job
}

// copyIn stores a copy of a delayed job, whether the queue has allowed that or not.
func (s *stream) copyIn(job *DelayedJob) uint64 {
	m := s.store(job.Line)
	m.ID, m.Delayed, m.Published, m.Replaces = job.ID, job.Handle, job.Published, job.Replaces
	s.announce(m)
	return m.Seq
}

// wantRuns takes and acks all that can start, and compares the sequences.
func (s *stream) wantRuns(why string, want ...uint64) {
	s.t.Helper()
	var got []uint64
	for _, m := range s.next(9) {
		got = append(got, m.Seq)
		s.settle(m, Ack, 0)
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("%s: got %v, want %v", why, got, want)
	}
}

// Of the messages of an id that wait, only the newest one is handed out, whoever leads; and the first one waits no longer for the sake of
// later ones than its publisher allows.
func TestReplace(t *testing.T) {
	s := newStream(t, fair(2))
	s.publish("p1.a", "p1.b")
	s.messages[0].ID = "1"
	s.version("p0.a", 0)
	s.q.IDs(s.now).Published(s.version("p0.a", 0)) // told again
	s.wantRuns("one without the wish and one with it are replaced", 4, 2)

	s.version("p1.a", 0)
	s.restart()
	second := s.version("p1.a", 0)
	s.restart()
	s.q.IDs(s.now).Published(second) // whoever published it was not answered
	s.wantRuns("another leader knows it", 6)

	s.version("p1.a", 0)
	running := s.next(1)[0]
	s.version("p1.a", 0)
	s.wantRuns("what an app has stays its", 8)
	s.restart()
	s.settle(running, Nack, 0)
	s.wantRuns("when it fails there is a newer one")
	s.version("p1.a", 0)
	s.wantRuns("the next", 9)

	s.version("p1.a", time.Minute)
	s.now = s.now.Add(50 * time.Second)
	s.version("p1.a", time.Minute)
	s.now = s.now.Add(20 * time.Second)
	s.q.IDs(s.now).Published(s.version("p1.a", time.Minute))
	s.wantRuns("the first one's time is over", 11, 12)
}

// A delayed message replaces, and is replaced, like any other.
func TestReplaceDelayed(t *testing.T) {
	s := newStream(t, fair(1))
	first := s.delayVersion(s.nextVersion("p0.a", 0))
	s.q.IDs(s.now).Published(first.Replaces)
	second, third := s.delayVersion(s.nextVersion("p0.a", 0)), s.delayVersion(s.nextVersion("p0.a", 0)) // at once
	s.q.IDs(s.now).Published(second.Replaces)
	s.q.IDs(s.now).Published(third.Replaces)
	var replaced []string
	for _, r := range s.effects().Removals {
		replaced = append(replaced, r.Handle+" "+r.Why)
	}
	if want := []string{first.Handle + " replaced", second.Handle + " replaced"}; !slices.Equal(replaced, want) {
		t.Errorf("removes %q, want %q", replaced, want)
	}
	s.restart()
	for _, job := range []*DelayedJob{first, third, second} {
		if got := s.enter(job); got != (job == third) {
			t.Errorf("job %s enters: %t", job.Handle, got)
		}
		s.copyIn(job)
	}
	s.wantRuns("only the newest one", 2)
}

// A handle rounds its time up to a microsecond. A version that comes in that gap must not begin the wait again.
func TestADelayedVersionIsSparedFromTheInstantAtWhichItsLongestWaitEnds(t *testing.T) {
	for _, offset := range []time.Duration{0, 1, 999} {
		for waited, replaced := range map[time.Duration]int{time.Second - 1: 1, time.Second: 0, time.Second + 1: 0} {
			s := newStream(t, fair(1))
			for _, pause := range []time.Duration{offset, waited} {
				s.now = s.now.Add(pause)
				s.q.IDs(s.now).Published(s.delayVersion(s.nextVersion("p0.a", time.Second)).Replaces)
			}
			if got := len(s.effects().Removals); got != replaced {
				t.Errorf("%v after a microsecond, and %v later: %d are replaced, want %d", offset, waited, got, replaced)
			}
		}
	}
}

func TestAVersionReplacesJobsOfAnyKind(t *testing.T) {
	for _, oldDelayed := range []bool{false, true} {
		for _, newDelayed := range []bool{false, true} {
			s := newStream(t, fair(1))
			old := s.delayVersion(nil)
			if !oldDelayed {
				s.publish("p0.a")
				s.messages[0].ID = "1"
			}
			s.now = s.now.Add(time.Millisecond)
			var want uint64
			if newDelayed {
				job := s.delayVersion(s.nextVersion("p0.a", 0))
				s.q.IDs(s.now).Published(job.Replaces)
				s.restart()
				s.enter(job)
				want = s.copyIn(job)
			} else {
				want = s.version("p0.a", 0).Seq
				s.restart()
			}
			if oldDelayed && s.enter(old) {
				t.Errorf("the old job enters; the version is delayed: %t", newDelayed)
			}
			s.wantRuns("only the version", want)
		}
	}
}

func TestAHeaderReplacesOnlyJobsOfItsOwnTenantAndID(t *testing.T) {
	s := newStream(t, fair(1))
	s.version("p0.a", 0)
	forged := s.store("p0.b")
	forged.ID, forged.Replaces = "1", s.nextVersion("p0.a", 0)
	s.announce(forged)
	s.wantRuns("both", 1, 2)
}

func TestOneCopyOfADelayedJobCounts(t *testing.T) {
	s := newStream(t, fair(1))
	job := s.delayVersion(nil)
	s.enter(job)
	first := s.copyIn(job)
	s.wantRuns("the first copy", first)
	s.restart()
	if s.enter(job) || len(s.effects().Removals) != 1 {
		t.Errorf("the next leader lets it enter again, or removes %v", s.effects().Removals)
	}
	s.copyIn(job)
	s.wantRuns("a second copy")
}

func TestADelayedJobEndsUntilItsCopyIsAdmitted(t *testing.T) {
	s := newStream(t, fair(1))
	early, late := s.delayVersion(nil), s.delayVersion(nil)
	late.ID = "2"
	s.enter(early)
	s.enter(late)
	if !s.q.IDs(s.now).EndDelayed(&early.Job, journal.Cancelled) {
		t.Error("a job that is only being copied cannot be cancelled")
	}
	s.copyIn(early)
	seq := s.copyIn(late)
	if s.q.IDs(s.now).EndDelayed(&late.Job, journal.Cancelled) {
		t.Error("a job that has entered was cancelled among the delayed ones")
	}
	s.restart()
	s.wantRuns("the one that was not cancelled", seq)
}

func TestTheIDOfADelayedJobFollowsIt(t *testing.T) {
	def := fair(1)
	def.DedupWindow = time.Minute
	s := newStream(t, def)
	first := s.delayVersion(nil)
	if s.q.Publish(s.now, first, 0).Taken {
		t.Fatal("a new id is taken")
	}
	s.enter(first)
	m := s.messages[s.copyIn(first)-1]
	s.restart()
	second := s.delayVersion(nil) // JetStream has forgotten the id
	if claim := s.q.Publish(s.now, second, 0); !claim.Taken || !claim.Entered || s.enter(second) {
		t.Errorf("while the first job waits: %+v", claim)
	}
	s.q.Cancel(m)
	if claim := s.q.Publish(s.now, s.delayVersion(nil), 0); claim.Taken {
		t.Errorf("after it was cancelled: %+v", claim)
	}
	s.now = s.now.Add(def.DedupWindow)
	if claim := s.q.Publish(s.now, s.delayVersion(nil), 0); claim.Taken {
		t.Errorf("after the window: %+v", claim)
	}
}

// An older leader cancels a delayed job without a word in the journal.
func TestAMarkFreesAnID(t *testing.T) {
	def := fair(1)
	def.DedupWindow = time.Minute
	s := newStream(t, def)
	first, second := s.delayVersion(nil), s.delayVersion(nil)
	s.q.Publish(s.now, first, 0)
	second.Follows = first.Handle
	if claim := s.q.Publish(s.now, second, 0); claim.Taken {
		t.Errorf("behind the mark: %+v", claim)
	}
	third := s.delayVersion(nil)
	third.Follows = first.Handle
	if claim := s.q.Publish(s.now, third, 0); claim.Holder != second.Handle {
		t.Errorf("behind the same mark again: %+v", claim)
	}
}

// A publisher repeats its request through changes of leader, so a job with a short delay can run before any leader has heard the claim.
func TestAJobThatHasEnteredIsNotEndedByItsLateClaim(t *testing.T) {
	for name, meanwhile := range map[string]func(*stream){
		"a new leader":      (*stream).restart,
		"ten seconds later": (*stream).forgetRecentDelays,
	} {
		t.Run(name, func(t *testing.T) {
			def := fair(1)
			def.DedupWindow = 2 * time.Minute
			s := newStream(t, def)
			s.q.Publish(s.now, s.delayVersion(nil), 0)
			second := s.delayVersion(nil) // JetStream has forgotten the id
			second.Due = true
			if !s.enter(second) {
				t.Fatal("it does not enter")
			}
			s.wantRuns("its copy", s.copyIn(second))
			s.q.Delayed(s.now).Moved(second.Handle)
			meanwhile(s)
			if claim, d := s.q.Publish(s.now, second, 0), s.q.Delayed(s.now).Get(second.Handle); claim.Taken || d.Why != "" {
				t.Errorf("its publisher hears %+v, and its entry is %+v", claim, d)
			}
		})
	}
}

// forgetRecentDelays lets so much time pass that only the journal can know of a delayed job that was removed.
func (s *stream) forgetRecentDelays() {
	for range 2 {
		s.now = s.now.Add(delayed.Memory)
		s.q.Delayed(s.now).Upkeep(maxPerStep)
	}
}

func (s *stream) enter(job *DelayedJob) bool {
	enters, _ := s.q.Enter(s.now, job)
	return enters
}
