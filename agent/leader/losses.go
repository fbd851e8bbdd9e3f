package leader

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// NATS can lose jobs without a word: it drops a block that it cannot load, and skips a record with a bad checksum. The leader notices
// that in three ways. The stream begins behind unfinished jobs, a listing has too few, or the reads pass one that was counted. In the
// last two cases it searches the stream for the gaps, because counts are not exact enough to raise an alarm.
//
// The damage may be that of one replica. A purge would remove the jobs from the others too, so finished messages are deleted one by one
// until no replica is found to have them.
const (
	// The reads of a search grow from the first size to the second, and start over at each gap.
	firstSearchPage, lastSearchPage = 16, 1024
	// probeBeats is the time between two looks at the replicas, in beats.
	probeBeats = 5
	// markBeats is how long the newest message may stay unknown to the journal, in beats. Nobody could tell if it were lost.
	markBeats = 5
)

// lossWatch is the leader's state for noticing lost jobs.
type lossWatch struct {
	search   *gapSearch // nil unless one is under way
	again    bool       // another search is needed after that
	estimate uint64     // by the latest listing; see [journal.Losses]

	logged  uint64 // the count of lost jobs that the log has
	probing bool
	found   int // looks in a row that have found a lost job on another replica
}

// gapSearch reads the whole stream, and collects the ranges in which unfinished jobs are missing.
type gapSearch struct {
	first, next, last uint64
	page              int // 1 asks the stream's leader, which has to confirm each gap
	gaps              []journal.Span
}

// checkListing starts a search if a listing that was just taken in has other gaps than the journal knows of.
func (l *leader) checkListing() {
	state := l.q.State()
	known := state.Losses()
	unfinished := state.Finished.MissingIn(max(known.From, l.ends.First), l.q.Known()+1)
	stored := uint64(max(l.q.Size()-state.Remains.Len(), 0))
	l.losses.estimate = unfinished - min(stored, unfinished)
	switch {
	case l.losses.estimate != known.Estimate:
		l.searchGaps()
	case known.From == 0:
		state.CountGaps(l.ends.First, nil, 0, l.w.Now())
		l.log.Force()
	}
}

func (l *leader) searchGaps() {
	if l.losses.search != nil {
		l.losses.again = true
		return
	}
	first := max(l.q.State().Finished.Floor(), l.ends.First, 1)
	l.losses.search = &gapSearch{first: first, next: first, last: l.q.Known(), page: firstSearchPage}
	l.continueSearch()
}

func (l *leader) continueSearch() {
	s := l.losses.search
	if s.next > s.last {
		l.q.State().CountGaps(s.first, s.gaps, l.losses.estimate, l.w.Now())
		l.log.Force()
		l.losses.search = nil
		if l.losses.again {
			l.losses.again = false
			l.searchGaps()
		}
		return
	}
	l.w.Read(queue.Read{Filter: ">", From: s.next, Max: s.page, Sure: s.page == 1}, func(messages []*queue.Message, complete bool, err error) {
		switch {
		case l.stopped():
		case err != nil || len(messages) == 0 && !complete:
			l.w.After(l.m.pause(), l.unless(l.continueSearch))
		default:
			s.take(&l.q.State().Finished, messages)
			l.continueSearch()
		}
	})
}

// take advances the search over the result of a read. No messages means that the stream has no more.
func (s *gapSearch) take(finished *journal.Set, messages []*queue.Message) {
	confirmed := s.page == 1
	s.page = min(max(2*s.page, firstSearchPage), lastSearchPage)
	for i := 0; i < max(len(messages), 1) && s.next <= s.last; i++ {
		stored := s.last + 1
		if len(messages) > 0 {
			stored = min(messages[i].Seq, stored)
		}
		if finished.MissingIn(s.next, stored) > 0 {
			if !confirmed {
				s.page = 1
				return
			}
			s.gaps = append(s.gaps, journal.Span{From: s.next, To: stored})
		}
		s.next = stored + 1
	}
}

// watchLosses does the periodic work, once a beat.
func (l *leader) watchLosses(now time.Time) {
	state, w := l.q.State(), &l.losses
	if l.q.TakeWriteOff() {
		l.searchGaps()
	}
	if written := l.log.Proven(); l.ticks%markBeats == 0 && (l.notices.led.After(written) || l.listed.After(written) && l.q.Size() > 0) {
		l.log.Force() // each record names the newest message
	}
	if lost := state.Losses().Recent(now); lost != w.logged {
		added := lost - min(w.logged, lost)
		w.logged = lost
		l.log.Force() // a replaced leader sees its successor's removals as losses, and must not get to report them
		l.commit(func() {
			if added > 0 {
				l.m.log.Warn("jobs have left the queue's stream without ending: NATS has lost them or cannot read them, or somebody has deleted them",
					"jobs", added)
			}
		})
	}
	if samples := state.Losses().Samples; len(samples) == 0 {
		w.found = 0
	} else if !w.probing && (l.ticks%probeBeats == 0 || w.found == 1 || l.ends.Replicas <= 1) {
		l.probeReplicas(samples[0])
	}
}

// probeReplicas finds out whether a missing job is a reason not to purge.
func (l *leader) probeReplicas(seq uint64) {
	l.losses.probing = true
	l.w.OnlyOnReplica(seq, func(found bool, err error) {
		l.losses.probing = false
		switch {
		case l.stopped() || err != nil:
		case found:
			l.losses.found++
		default:
			l.losses.found = 0
			l.q.State().DropSample(seq)
			if samples := l.q.State().Losses().Samples; len(samples) > 0 {
				l.probeReplicas(samples[0])
			}
		}
	})
}

// mayPurge reports whether a purge is safe. It is not if it may meet a damaged record, or a job that only another replica has.
func (l *leader) mayPurge() bool {
	losses := l.q.State().Losses()
	return !losses.Unreadable() && (l.ends.Replicas <= 1 || l.losses.search == nil && len(losses.Samples) == 0)
}

// lossWarning returns a sentence about lost jobs for the status; "" if there are none.
func (l *leader) lossWarning() string {
	losses := l.q.State().Losses()
	lost := losses.Recent(l.w.Now())
	switch {
	case l.losses.found > 1: // one find may be a replica that lags behind an operator's deletion
		return fmt.Sprintf("the NATS server that leads its stream lacks jobs (%d) that another replica has: "+
			"make another server lead the stream, and then rebuild the damaged replica", losses.Lost)
	case lost > 0 && losses.Unreadable():
		return fmt.Sprintf("NATS counts jobs (%d) in its stream that it cannot read, so the store is damaged: "+
			"run fairlead store check on the server's machine", losses.Gaps-losses.Estimate)
	case lost > 0:
		return fmt.Sprintf("jobs (%d) have left its stream without ending, the latest at %s: "+
			"NATS has lost them or cannot read them, or somebody has deleted them", lost, losses.At.Time().Format(time.RFC3339))
	}
	return ""
}
