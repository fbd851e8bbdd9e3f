package journal

import (
	"slices"
	"time"
)

const (
	// lossesShownFor is how long after the latest loss the count of lost jobs is kept.
	lossesShownFor = 24 * time.Hour
	// maxSamples is the maximum length of Losses.Samples. It is small, because every record carries the samples.
	maxSamples = 8
)

// Losses counts the jobs that have disappeared from the stream without ending. They can be counted because JetStream
// assigns sequences without gaps: a sequence that is neither finished nor stored belongs to a lost job.
//
// Do not change a Losses in place. It is part of a [Stream] value that several records share.
type Losses struct {
	// From is the sequence below which all losses have been counted. It is 0 until a leader has determined which gaps
	// existed beforehand: the stores of early versions and replaced streams have gaps that are not losses.
	From uint64 `json:"from,omitempty"`
	// Gaps is the number of unfinished sequences at or above From that are known to be missing. They are not counted
	// again.
	Gaps uint64 `json:"gaps,omitempty"`
	// Estimate is the value for Gaps that the stream's message counts implied at the last search. While that value
	// stays the same, no new search is needed.
	Estimate uint64 `json:"estimate,omitempty"`
	// Lost is the number of lost jobs, and At is the time of the latest loss.
	Lost uint64  `json:"lost,omitempty"`
	At   Instant `json:"at,omitempty"`
	// Samples are some of the missing sequences, in order. Another replica may still have them, so no purge may reach
	// past them.
	Samples []uint64 `json:"samples,omitempty"`
}

// Recent returns how many jobs were lost, or 0 if the latest loss was a day ago or more.
func (l Losses) Recent(now time.Time) uint64 {
	if InstantOf(now).Sub(l.At) >= lossesShownFor {
		return 0
	}
	return l.Lost
}

// Unreadable reports whether some of the missing jobs are still included in the stream's message count, although no
// read finds them. That happens when a stored record is damaged.
func (l Losses) Unreadable() bool { return l.Gaps > l.Estimate }

// add counts n more lost jobs. The count starts from zero again if the previous loss is at least lossesShownFor old.
func (l *Losses) add(n uint64, now time.Time) {
	if n > 0 {
		l.Lost, l.At = l.Recent(now)+n, InstantOf(now)
	}
}

// addSamples adds the sequences of missing jobs to l.Samples. If the list then exceeds maxSamples, it keeps the lowest
// sequences.
func (l *Losses) addSamples(seqs ...uint64) {
	all := slices.Concat(l.Samples, seqs)
	slices.Sort(all)
	all = slices.Compact(all)
	l.Samples = all[:min(len(all), maxSamples)]
}

// Losses returns the counts of jobs that have disappeared from the stream, or the zero value if the stream is unknown.
func (s *State) Losses() Losses {
	if s.Stream == nil {
		return Losses{}
	}
	return s.Stream.Losses
}

func (s *State) setLosses(l Losses) {
	if s.Stream != nil {
		changed := *s.Stream // copy it, because records that are being written share the old value
		changed.Losses = l
		s.Stream = &changed
	}
}

// CountLostBelow counts as lost all unfinished jobs that precede the stream's first sequence, which is passed as the
// first argument. Call it before those jobs are marked as finished.
func (s *State) CountLostBelow(first uint64, now time.Time) {
	l := s.Losses()
	if l.From == 0 {
		return
	}
	missing := s.Finished.MissingIn(l.From, first)
	if missing == 0 {
		return
	}
	known := min(missing, l.Gaps)
	if missing > known {
		l.add(missing-known, now)
		l.addSamples(s.Finished.nextMissing(l.From, first))
	}
	l.From, l.Gaps, l.Estimate = first, l.Gaps-known, l.Estimate-min(missing, l.Estimate)
	s.setLosses(l)
}

// CountGaps updates the count of lost jobs after a search of the whole stream. The gaps are the ranges in which the
// search found no message, and each unfinished sequence in a gap is a lost job.
//
// The "first" argument is the stream's first sequence. The estimate is the number of missing jobs that the stream's
// message counts implied. The very first search counts no losses, and only sets the baseline for later searches.
func (s *State) CountGaps(first uint64, gaps []Span, estimate uint64, now time.Time) {
	l := s.Losses()
	var found uint64
	var samples []uint64
	for _, gap := range gaps {
		from := max(gap.From, l.From)
		if n := s.Finished.MissingIn(from, gap.To); n > 0 {
			found += n
			samples = append(samples, s.Finished.nextMissing(from, gap.To))
		}
	}
	switch {
	case l.From == 0:
		l.From = max(first, 1)
	case found > l.Gaps:
		l.add(found-l.Gaps, now)
		l.addSamples(samples...)
	case len(l.Samples) > 0: // a replica that has the missing jobs leads the stream now
		l.Lost -= min(l.Gaps-found, l.Lost)
	}
	l.Gaps, l.Estimate = found, estimate
	s.setLosses(l)
}

// RestartLosses resets the baseline for counting lost jobs, so that the next search does not count the stream's
// existing gaps as losses. Call it if the state has forgotten which jobs are finished.
func (s *State) RestartLosses() {
	l := s.Losses()
	s.setLosses(Losses{Lost: l.Lost, At: l.At, Samples: l.Samples})
}

// DropSample removes the sequence of a missing job from [Losses.Samples]. A listed sequence blocks purges, because a
// replica might still have the job, so removing it lets purges pass that sequence.
func (s *State) DropSample(seq uint64) {
	l := s.Losses()
	l.Samples = slices.DeleteFunc(slices.Clone(l.Samples), func(sample uint64) bool { return sample == seq })
	s.setLosses(l)
}

// lossesAfter returns the counts of lost jobs with which a new leader starts, after it has compared the stream with the
// journal. The last two arguments are the results of that comparison; see State.mismatch.
//
// The counts are reset if the journal has not recorded the stream's creation time, or has recorded a different one.
// Otherwise they depend on the comparison:
//
//   - If the stream matches the journal, the counts are kept.
//   - If the stream has lost its newest messages, the unfinished jobs among them are added.
//   - After any other mismatch, the counts are reset.
func (s *State) lossesAfter(e *Evidence, cut uint64, why Mismatch) Losses {
	if s.Stream == nil || s.Stream.Created != e.Created { // the stream was replaced on purpose; some restores keep the creation time
		return Losses{}
	}
	l := s.Stream.Losses
	switch why {
	case "":
		return l
	case LostEnd: // the cut may be wider than the loss
		l.add(s.Finished.MissingIn(max(cut, s.lostByTime(e)), s.Seen.Seq+1), e.Answered)
		return Losses{Lost: l.Lost, At: l.At}
	}
	return Losses{}
}
