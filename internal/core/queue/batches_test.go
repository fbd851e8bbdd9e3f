package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// No call may work on all jobs at once, because the leader answers nobody meanwhile.
func TestWorkOnManyJobsIsDoneInBatches(t *testing.T) {
	const jobs = maxPerStep + 9
	retry := func(s *stream, past journal.Past) {
		for range jobs {
			s.q.state.Apply(&journal.Op{Kind: journal.Back, Seq: s.store("p0.a").Seq, Line: "p0.a", Attempt: 1, Until: s.now.Add(time.Hour), Past: past})
		}
		s.restart()
	}
	// Each case makes one call, and returns how many jobs are left for later.
	for name, left := range map[string]func(s *stream) int{
		"waking": func(s *stream) int {
			retry(s, journal.Past{})
			return s.q.Wake(s.now, *s.q.Wake(s.now, Wake{}).Rest).Woken
		},
		"offering room": func(s *stream) int {
			retry(s, journal.Past{Pause: journal.ForStorage, Room: journal.RoomFor(1, false)})
			s.q.OfferRoom(s.now, StepRoom{Free: 1 << 40})
			return s.q.Pulse(s.now).Later
		},
		"ending purged retries": func(s *stream) int {
			retry(s, journal.Past{})
			s.q.TakeIn(s.now, NewListing(s.last+1, s.last, nil))
			expect.Equal(t, "the listing has waited", s.q.state.Finished.Has(s.last), false)
			return len(s.q.state.Back)
		},
		"forgetting purged jobs that wait for a lock": func(s *stream) int {
			s.locked(1+jobs, "p0.a", "x", 1)
			s.next(2)
			expect.Equal(t, "the listing is complete", s.q.TakeIn(s.now, NewListing(s.last+1, s.last, nil)), false)
			return s.q.locks.table.Blocked()
		},
		"expiring": func(s *stream) int {
			for range jobs {
				s.store("p0.a").Expires = s.now.Add(time.Second)
				s.announce(s.newest())
			}
			return s.q.Pulse(s.now.Add(time.Second)).Waiting
		},
		"postponing": func(s *stream) int {
			for range jobs {
				s.locked(1, "p0.a", "", 0).Delay = time.Hour
			}
			s.fill()
			s.q.HasWork(s.now)
			return s.q.Pulse(s.now).Waiting
		},
		"expiring retries beside a full journal": func(s *stream) int {
			s.inherit(jobs, "p0.a", journal.Past{})
			for _, m := range s.messages {
				m.Expires = s.now
				s.q.Got(Read{From: m.Seq}, []*Message{m}, true)
			}
			s.q.SetJournalBytes(1)
			s.q.HasWork(s.now)
			return len(s.q.state.Back)
		},
		"reviewing shares of storage": func(s *stream) int {
			for i := range jobs {
				s.q.ReportStorage(s.now, []storage.Report{{Key: fmt.Sprint(i), Store: api.StoreSteps, Pressure: storage.AtShare}})
			}
			s.q.Due(s.now.Add(reportLife))
			return len(s.q.storage.tenants)
		},
		"recounting subjects that have disappeared": func(s *stream) int {
			for i := range jobs {
				s.publish(fmt.Sprint("p0.t", i))
			}
			s.q.TakeIn(s.now, NewListing(1, s.last, nil))
			expect.Equal(t, "the tenants that await a recount", len(s.q.totals.dirty), 0)
			return s.q.waitingIn(0)
		},
		"dissolving a pool without jobs": func(s *stream) int {
			s.q.pooled.threshold = 0
			for i := range 2 + jobs { // the first tenant creates the class, and the second represents the pool
				s.publish(fmt.Sprint("p0.t", i))
			}
			s.messages = nil
			s.fill()
			expect.Equal(t, "more chores are left", s.q.Chores(s.now), true)
			return len(s.q.pooled.byKey)
		},
	} {
		def := retrying(1, 9)
		def.Steps, def.FairShare.Storage = &config.Steps{}, true
		expect.Equal(t, name, left(newStream(t, def)), jobs-maxPerStep)
	}
}

func TestTheBufferOfALargeBatchIsNotKept(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(reusedOps+1, "p0.a")...)
	for _, m := range s.messages {
		s.q.Cancel(m)
	}
	s.q.Effects()
	expect.Equal(t, "its capacity", cap(s.q.effects.Ops), reusedOps)
}

func TestAnOfferOfRoomSearchesABoundedNumberOfJobs(t *testing.T) {
	s := newStream(t, config.Queue{Steps: &config.Steps{}})
	for _, size := range append(slices.Repeat([]int{1 << 20}, maxRoomScan), 1) {
		past := journal.Past{Pause: journal.ForStorage, Room: journal.RoomFor(size, false)}
		s.q.decide(journal.Op{Kind: journal.Back, Seq: s.store("p0.a").Seq, Line: "p0.a", Until: s.now.Add(time.Hour), Past: past})
	}
	for _, want := range []bool{false, true} {
		s.q.OfferRoom(s.now, StepRoom{Free: 1 << 16})
		expect.Equal(t, "the last job, which has a small step, is ready", s.q.jobs.IsReady(s.last), want)
		s.q.Cancel(s.messages[0])
	}
}
