package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// retryPolicy applies a queue's retry settings to the past of one job.
type retryPolicy config.Retry

// finalReason returns why a job is given up after so many attempts; "" if it is not.
func (r *retryPolicy) finalReason(attempt int, past journal.Past) string {
	if most := AttemptLimit(r.MaxAttempts, int(past.Excused)); most > 0 && attempt >= most {
		return MaxAttempts
	}
	return ""
}

// excusesLosses reports whether a job has enough attempts for losses by other causes to be excused.
func (r *retryPolicy) excusesLosses() bool {
	return r.MaxAttempts == 0 || r.MaxAttempts >= protectedAttempts
}

// isolationAfter returns the isolation that a job's own past calls for, after so many attempts.
func (r *retryPolicy) isolationAfter(attempts int, past journal.Past) journal.Isolation {
	exposed := past.Excused >= maxExcuses || !r.excusesLosses() && past.Losses > 0 // a neighbour's crash would count
	switch {
	case past.Losses >= aloneLosses, past.Losses >= suspectLosses && past.Crashes > 0, exposed && r.finalReason(attempts+1, past) != "":
		return journal.Alone
	case past.Losses >= suspectLosses:
		return journal.Suspect
	}
	return journal.Shared
}

// delay is how long a message waits after a failure. Jitter only adds, and comes of the message and its attempt.
func (r *retryPolicy) delay(s *Settlement, attempt int) time.Duration {
	if s.Delay != Backoff || len(r.Backoff) == 0 {
		return max(s.Delay, 0)
	}
	wait := r.Backoff[min(max(attempt, 1), len(r.Backoff))-1]
	return wait + time.Duration(float64(wait)*r.Jitter*jitterFraction(s.Seq, attempt))
}

// jitterFraction is a number in [0, 1) that looks like chance.
func jitterFraction(seq uint64, attempt int) float64 {
	x := seq*0x9e3779b97f4a7c15 + uint64(attempt)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64((x^x>>31)>>11) / (1 << 53)
}
