package journal

// FeatureLocks is the name of the journal feature for [Op.Lock] and [State.Locks]. An agent that ignored them would
// start jobs whose lock is taken. A leader therefore names this feature only while the queue may have jobs with locks,
// and then always marks it as required.
const FeatureLocks = "locks"

// takeLock records that a job holds the lock that the operation names, if it names one.
//
// The lock's name is deliberately not passed through [intern]. Most locks have only one holder, so that would save
// little, and it would nearly double the time that the leader needs to start such a job.
func (s *State) takeLock(op *Op) {
	if op.Lock != "" {
		s.entryBytes += memberSize(op.Lock) - memberSize(s.Locks[op.Seq])
		s.Locks[op.Seq] = op.Lock
	}
}

// freeLock releases the lock of job seq if the job is finished, or only waits to become a dead letter. A cancelled job
// keeps its lock while it occupies its slot, because its handler may still be running.
func (s *State) freeLock(seq uint64) {
	if len(s.Locks) == 0 {
		return
	}
	if _, hasSlot := s.Ledger.Revoked[seq]; !hasSlot && (s.Finished.Has(seq) || s.Back[seq].Final != "") {
		s.entryBytes -= memberSize(s.Locks[seq])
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

// lockAt returns the name of the lock that the i-th job in this group of decoded operations takes, or "" if it takes
// none.
func (g *group) lockAt(i int) string {
	if i < len(g.Locks) {
		return intern(g.Locks[i])
	}
	return ""
}
