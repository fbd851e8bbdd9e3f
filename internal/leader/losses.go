package leader

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// NATS can lose jobs silently: it drops a block that it cannot load, and skips a record with a bad checksum. The leader
// detects that in three ways: the stream's first sequence passes unfinished jobs, a listing has too few messages, or
// the reads skip a message that was counted. In the last two cases it searches the stream for the gaps, because counts
// are not exact enough to raise an alarm.
//
// The damage may be limited to one replica, and a purge would remove the jobs from the healthy replicas too. So the
// leader deletes finished messages one by one until it finds that no replica has the missing jobs.
const (
	// A gap search doubles its page size from firstSearchPage up to lastSearchPage, and starts small again after each
	// gap.
	firstSearchPage, lastSearchPage = 16, 1024
	// replicaProbeHeartbeats is the interval at which the replicas are checked for a missing job.
	replicaProbeHeartbeats = 5
	// markHeartbeats is how long the journal may go without recording the stream's newest message. Until it is
	// recorded, the loss of that message could not be detected.
	markHeartbeats = 5
)

// Location says which of a stream's servers has a copy of a message.
type Location int

// These are the results of [World.Locate].
const (
	Nowhere        Location = iota // no server has it, or there is no other replica to ask
	OnlyOnReplica                  // a replica has it, but the stream's leader does not
	AtStreamLeader                 // the stream's leader has it, so it can be read
)

// lossDetector holds the leader's state for detecting jobs that the stream has lost.
type lossDetector struct {
	search      *gapSearch // nil unless a search is running
	searchAgain bool       // start another search when this one ends
	estimate    uint64     // jobs missing from the latest listing; see [journal.Losses]
	// recountFrom is the time at which a recount was requested, or zero. The first listing that starts after it
	// triggers a search.
	recountFrom time.Time
	// salvaged is true if this leader found the store full. The previous leader may then have removed finished jobs
	// without recording that.
	salvaged bool

	logged      uint64 // the number of lost jobs that was last logged
	probing     bool
	replicaHits int  // consecutive probes that found a lost job on another replica
	reappeared  bool // a lost job is readable again, and a recount was requested
}

// gapSearch is a scan of the stream that collects the sequence ranges in which unfinished jobs are missing.
type gapSearch struct {
	first, next, last uint64
	// page is the size of the next read. A read of 1 goes to the stream's leader, which must confirm each gap.
	page int
	gaps []journal.Span
}

// checkListing checks newly loaded message counts for signs that the stream has lost jobs. It computes how many
// unfinished jobs the counts lack. If that number differs from the one recorded in the journal, or if a recount was
// requested, it starts a search of the stream for the missing jobs.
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

// requestRecount schedules a new check for lost jobs. The leader will fetch the stream's message counts again, and then
// search the stream for missing jobs. The counts are fetched first, because the search's result would otherwise be
// compared with stale counts.
func (l *leader) requestRecount() {
	l.losses.recountFrom = l.w.Now()
}

// isCounting reports whether a search for lost jobs is running or has been requested. While that is so, the leader does
// not know which jobs are missing.
func (w *lossDetector) isCounting() bool { return w.search != nil || !w.recountFrom.IsZero() }

// recountIfWrittenOff schedules a new check for lost jobs if the queue has given up searching for a job. The queue
// gives up on a job that the stream's counts include, but that no read can find.
func (l *leader) recountIfWrittenOff() {
	if l.q.TakeWriteOff() {
		l.requestRecount()
	}
}

// searchGaps starts scanning the stream for unfinished jobs that are missing from it. The scan runs from the oldest
// unfinished job to the newest known one. If a scan is already running, another one starts when it ends.
func (l *leader) searchGaps() {
	if l.losses.search != nil {
		l.losses.searchAgain = true
		return
	}
	first := max(l.q.State().Finished.Floor(), l.ends.First, 1)
	l.losses.search = &gapSearch{first: first, next: first, last: l.q.Known(), page: firstSearchPage}
	l.continueSearch()
}

// continueSearch reads the next page of messages in the search for lost jobs. After the last page, it records in the
// journal what the search found missing.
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

// advance moves the search past the messages that one read has returned, and notes the gaps between them in which
// unfinished jobs are missing. An empty slice means that the stream has no more messages. A lagging replica can show a
// false gap, so a gap is recorded only after a read from the NATS server that leads the stream has confirmed it.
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

// watchLosses does the periodic work of detecting jobs that the stream has lost, once per heartbeat interval:
//
//   - It starts a new check for lost jobs, if one was requested.
//   - It has the journal record the stream's newest message, so that the loss of that message can be detected.
//   - It logs newly lost jobs.
//   - It checks whether a replica still has a lost job.
func (l *leader) watchLosses(now time.Time) {
	state, w := l.q.State(), &l.losses
	if l.recountIfWrittenOff(); !w.recountFrom.IsZero() && !l.relisting {
		l.startListing()
	}
	if written := l.log.ProvenAt(); l.ticks%markHeartbeats == 0 && (l.notices.extendedAt.After(written) || l.listedAt.After(written) && l.q.Size() > 0) {
		l.log.Force() // each record names the newest message
	}
	if lost := state.Losses().Recent(now); lost != w.logged {
		added := lost - min(w.logged, lost)
		w.logged, w.reappeared = lost, w.reappeared && added == 0
		// A deposed leader sees its successor's removals as losses. The forced write fails, so it does not report them.
		l.log.Force()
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

// probeReplicas checks which NATS servers still have a missing job, to decide whether purges of the stream are safe
// again. There are three outcomes:
//
//   - Only a replica has the job. Purges stay disabled, because a purge would delete that copy too.
//   - The server that leads the stream has the job again. Purges stay disabled until the stream has been recounted.
//   - No server has the job, or that recount has finished. The leader removes the job from its sample of missing jobs,
//     and checks the next one.
func (l *leader) probeReplicas(seq uint64) {
	w := &l.losses
	w.probing = true
	l.w.Locate(seq, func(found Location, err error) {
		w.probing = false
		switch {
		case l.isStopped() || err != nil:
		case found == OnlyOnReplica:
			w.replicaHits, w.reappeared = w.replicaHits+1, false
		// The reads have skipped this job, so a purge could remove it until the stream is listed again.
		case found == AtStreamLeader && !w.reappeared:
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

// mayPurge reports whether a cleanup is allowed to purge a range of messages instead of deleting them one by one. A
// purge is unsafe if the range might contain a damaged record, or a job that only another replica still has.
func (l *leader) mayPurge() bool {
	l.recountIfWrittenOff()
	losses := l.q.State().Losses()
	return !losses.Unreadable() && (l.ends.Replicas <= 1 || !l.losses.isCounting() && len(losses.Samples) == 0)
}

// lossWarning returns a warning about lost jobs for the queue's status, or "" if there are none.
func (l *leader) lossWarning() string {
	losses := l.q.State().Losses()
	lost := losses.Recent(l.w.Now())
	switch {
	case l.losses.replicaHits > 1: // a single hit may be a replica that lags behind a deletion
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
