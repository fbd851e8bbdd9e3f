package journal

// FeatureLocks is the name of the journal feature for [Op.Lock] and [State.Locks]. An agent that ignored them would
// start jobs whose lock is taken. A leader therefore names this feature only while the queue may have jobs with locks,
// and then always marks it as required.
const FeatureLocks = "locks"

// takeLock records that an unfinished job holds the lock that op names, if any. It does not intern the name: most locks
// have one holder, and passing each name through [intern] would nearly double the time that the leader needs to start
// such a job.
func (s *State) takeLock(op *Op) {
	if op.Lock != "" {
		s.Locks[op.Seq] = op.Lock
	}
}

// freeLock releases the lock of job seq if the job is finished. A cancelled job keeps its lock while it occupies its
// slot, because its handler may still be running.
func (s *State) freeLock(seq uint64) {
	if len(s.Locks) == 0 {
		return
	}
	if _, hasSlot := s.Ledger.Revoked[seq]; !hasSlot && s.Finished.Has(seq) {
		delete(s.Locks, seq)
	}
}

// appendLocks appends a "locks" array with the lock of each operation in ops. It appends nothing if no operation names
// a lock.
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

// lockAt returns the name of the lock that the group's i-th job takes, or "".
func (g *group) lockAt(i int) string {
	if i < len(g.Locks) {
		return intern(g.Locks[i])
	}
	return ""
}
