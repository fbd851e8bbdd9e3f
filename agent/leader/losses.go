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
	// replicaProbeHeartbeats is the time between two looks at the replicas, in beats.
	replicaProbeHeartbeats = 5
	// markHeartbeats is how long the newest message may stay unknown to the journal, in beats. Nobody could tell if it were lost.
	markHeartbeats = 5
)

// Location says which of a stream's servers has a message.
type Location int

// The locations.
const (
	Nowhere        Location = iota // or the stream has no other replica that could be asked
	OnlyOnReplica                  // the stream's leader lacks it
	AtStreamLeader                 // it can be read
)

// lossDetector is the leader's state for noticing lost jobs.
type lossDetector struct {
	search      *gapSearch // nil unless one is under way
	searchAgain bool       // another search is needed after that
	estimate    uint64     // by the latest listing; see [journal.Losses]
	// recountFrom is zero unless a listing that begins after it is due, and then a search.
	recountFrom time.Time
	// salvaged is true if this leader found the store full. Its predecessor may then have removed finished jobs without a record.
	salvaged bool

	logged      uint64 // the count of lost jobs that the log has
	probing     bool
	replicaHits int  // looks in a row that have found a lost job on another replica
	reappeared  bool // the stream's leader has lost jobs again, and a recount was asked for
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
	switch from := l.losses.recountFrom; {
	case !from.IsZero() && !l.listedAt.Before(from):
		l.losses.recountFrom = time.Time{}
		l.searchGaps()
	case l.losses.estimate != known.Estimate:
		l.searchGaps()
	case known.From == 0:
		state.CountGaps(l.ends.First, nil, 0, l.w.Now())
		l.log.Force()
	}
}

// requestRecount has the stream listed and then searched. A search alone would be compared with the counts of an old listing.
func (l *leader) requestRecount() {
	l.losses.recountFrom = l.w.Now()
}

// isCounting reports whether the leader is about to learn which jobs are missing.
func (w *lossDetector) isCounting() bool { return w.search != nil || !w.recountFrom.IsZero() }

// recountIfWrittenOff starts a recount if the reads have given up on a job.
func (l *leader) recountIfWrittenOff() {
	if l.q.TakeWriteOff() {
		l.requestRecount()
	}
}

func (l *leader) searchGaps() {
	if l.losses.search != nil {
		l.losses.searchAgain = true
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
		if l.losses.searchAgain {
			l.losses.searchAgain = false
			l.searchGaps()
		}
		return
	}
	l.w.Read(queue.Read{Filter: ">", From: s.next, Max: s.page, Sure: s.page == 1}, func(messages []*queue.Message, complete bool, err error) {
		switch {
		case l.isStopped():
		case err != nil || len(messages) == 0 && !complete:
			l.w.After(l.m.retryDelay(), l.unlessStopped(l.continueSearch))
		default:
			s.advance(&l.q.State().Finished, messages)
			l.continueSearch()
		}
	})
}

// advance advances the search over the result of a read. No messages means that the stream has no more.
func (s *gapSearch) advance(finished *journal.Set, messages []*queue.Message) {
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
	if l.recountIfWrittenOff(); !w.recountFrom.IsZero() && !l.relisting {
		l.startListing()
	}
	if written := l.log.Proven(); l.ticks%markHeartbeats == 0 && (l.notices.extendedAt.After(written) || l.listedAt.After(written) && l.q.Size() > 0) {
		l.log.Force() // each record names the newest message
	}
	if lost := state.Losses().Recent(now); lost != w.logged {
		added := lost - min(w.logged, lost)
		w.logged, w.reappeared = lost, w.reappeared && added == 0
		l.log.Force() // a replaced leader sees its successor's removals as losses, and must not get to report them
		l.commit(func() {
			if added > 0 {
				l.m.log.Warn("jobs have left the queue's stream without ending: NATS has lost them or cannot read them, or somebody has deleted them",
					"jobs", added)
			}
		})
	}
	if samples := state.Losses().Samples; len(samples) == 0 {
		w.replicaHits, w.reappeared = 0, false
	} else if !w.probing && (l.ticks%replicaProbeHeartbeats == 0 || w.replicaHits == 1 || l.ends.Replicas <= 1) {
		l.probeReplicas(samples[0])
	}
}

// probeReplicas finds out whether a missing job is a reason not to purge.
func (l *leader) probeReplicas(seq uint64) {
	w := &l.losses
	w.probing = true
	l.w.Locate(seq, func(found Location, err error) {
		w.probing = false
		switch {
		case l.isStopped() || err != nil:
		case found == OnlyOnReplica:
			w.replicaHits, w.reappeared = w.replicaHits+1, false
		case found == AtStreamLeader && !w.reappeared: // the reads have passed it, so a purge could remove it until the stream is listed again
			w.replicaHits, w.reappeared = 0, true
			l.requestRecount()
		case found == AtStreamLeader && w.isCounting():
		default:
			w.replicaHits = 0
			l.q.State().DropSample(seq)
			if samples := l.q.State().Losses().Samples; len(samples) > 0 {
				l.probeReplicas(samples[0])
			}
		}
	})
}

// mayPurge reports whether a purge is safe. It is not if it may meet a damaged record, or a job that only another replica has.
func (l *leader) mayPurge() bool {
	l.recountIfWrittenOff()
	losses := l.q.State().Losses()
	return !losses.Unreadable() && (l.ends.Replicas <= 1 || !l.losses.isCounting() && len(losses.Samples) == 0)
}

// lossWarning returns a sentence about lost jobs for the status; "" if there are none.
func (l *leader) lossWarning() string {
	losses := l.q.State().Losses()
	lost := losses.Recent(l.w.Now())
	switch {
	case l.losses.replicaHits > 1: // one find may be a replica that lags behind an operator's deletion
		return fmt.Sprintf("the NATS server that leads the queue's stream is missing jobs (%d) that another replica "+
			"has. Make another server the stream's leader. Then rebuild the damaged replica", losses.Lost)
	case losses.Unreadable():
		return fmt.Sprintf("NATS cannot read some jobs (%d) in the queue's stream, so the store is damaged. "+
			"Run fairlead store check on the server's machine", losses.Gaps-losses.Estimate)
	case lost > 0:
		return fmt.Sprintf("unfinished jobs (%d) have disappeared from the queue's stream, most recently "+
			"at %s. Either somebody has deleted the jobs, or NATS has lost them or cannot read them", lost, losses.At.Time().Format(time.RFC3339))
	}
	return ""
}
