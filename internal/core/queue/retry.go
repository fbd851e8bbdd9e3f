package queue

import (
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// retryPolicy applies a queue's retry settings to a job's attempt count and crash history.
type retryPolicy config.Retry

// finalReason returns [MaxAttempts] if a job that has failed the given attempt has no attempts left, and otherwise "".
func (r *retryPolicy) finalReason(attempt int, past journal.Past) string {
	if most := AttemptLimit(r.MaxAttempts, int(past.Excused)); most > 0 && attempt >= most {
		return MaxAttempts
	}
	return ""
}

// excusesLosses reports whether an attempt is exempt from max_attempts if its worker stops, or crashes through no fault
// of the job. The exemption applies if max_attempts is unlimited, or at least protectedAttempts.
func (r *retryPolicy) excusesLosses() bool {
	return r.MaxAttempts == 0 || r.MaxAttempts >= protectedAttempts
}

// isolationAfter returns how strictly a job's next attempt must be isolated from other jobs, given its number of
// attempts so far and its crash history.
//
// It also protects a job's last attempt. If the job has been lost before, and a further loss would count towards
// max_attempts, that attempt runs alone. Another job's crash then cannot make it fail permanently.
func (r *retryPolicy) isolationAfter(attempts int, past journal.Past) journal.Isolation {
	exposed := past.Excused >= maxExcuses || !r.excusesLosses() && past.Losses > 0 // a crash caused by another job would use an attempt
	switch {
	case past.Losses >= aloneLosses, past.Losses >= suspectLosses && past.Crashes > 0, exposed && r.finalReason(attempts+1, past) != "":
		return journal.Alone
	case past.Losses >= suspectLosses:
		return journal.Suspect
	}
	return journal.Shared
}

// delay returns how long a job waits before its retry, after the given attempt has failed. That is the delay in the
// reported result s, or the queue's backoff if s asks for it. Jitter only lengthens the backoff. The jitter is
// deterministic, because it is derived from the job's sequence and attempt number.
func (r *retryPolicy) delay(s *Settlement, attempt int) time.Duration {
	if s.Delay != Backoff || len(r.Backoff) == 0 {
		return max(s.Delay, 0)
	}
	wait := r.Backoff[min(max(attempt, 1), len(r.Backoff))-1]
	return wait + time.Duration(float64(wait)*r.Jitter*jitterFraction(s.Seq, attempt))
}

// jitterFraction hashes seq and attempt to a pseudo-random number in [0, 1).
func jitterFraction(seq uint64, attempt int) float64 {
	x := seq*0x9e3779b97f4a7c15 + uint64(attempt)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64((x^x>>31)>>11) / (1 << 53)
}
