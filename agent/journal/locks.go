package journal

// FeatureLocks names the lock of an Out or a Back, and the table that follows from those. An agent that skips them would start jobs
// whose lock is taken. So a leader names this feature only while the queue may have jobs with locks, and then always requires it.
const FeatureLocks = "locks"

// takeLock notes the lock that an operation names for an unfinished job. It keeps the name as it is. Most locks have one holder, and
// passing each name through [shared] would nearly double the time that the leader needs to start such a job.
func (s *State) takeLock(op *Op) {
	if op.Lock != "" {
		s.Locks[op.Seq] = op.Lock
	}
}

// freeLock forgets the lock of a job that is finished, unless that job still has its slot.
func (s *State) freeLock(seq uint64) {
	if len(s.Locks) == 0 {
		return
	}
	if _, hasSlot := s.Ledger.Revoked[seq]; !hasSlot && s.Finished.Has(seq) {
		delete(s.Locks, seq)
	}
}

// appendLocks writes the locks that the jobs of a group take, unless none takes one.
func appendLocks(b []byte, ops []Op) []byte {
	some := false
	for i := range ops {
		some = some || ops[i].Lock != ""
	}
	if !some {
		return b
	}
	b = append(b, `,"locks":[`...)
	for i := range ops {
		b = append(appendString(b, ops[i].Lock), ',')
	}
	b[len(b)-1] = ']'
	return b
}

// lockAt returns the lock that one job of a group takes, or "".
func (g *group) lockAt(i int) string {
	if i < len(g.Locks) {
		return intern(g.Locks[i])
	}
	return ""
}
