package journal

// These are the approximate sizes of a snapshot's entries in a record, in bytes. All but runningBytes leave out the texts.
const (
	runningBytes  = 300
	returnedBytes = 190
	memberBytes   = 20 // a lock, a progress value or a subject
	chargeBytes   = 110
	remainBytes   = 4
	subjectBytes  = 40 // the text of a typical subject
)

// JobBytes estimates how much of a snapshot the running and the requeued jobs take. It takes constant time.
func (s *State) JobBytes() int64 {
	return int64(len(s.Out)*runningBytes + s.entryBytes + s.chargeBytes)
}

// ChargeBytes returns the part of [State.JobBytes] that open charges take.
func (s *State) ChargeBytes() int64 { return int64(s.chargeBytes) }

// Bytes estimates how much of a snapshot the finished messages take. It takes constant time.
func (r *Remains) Bytes() int64 {
	return int64(r.count*remainBytes + len(r.indexes)*(memberBytes+subjectBytes))
}

func (b *Returned) size() int { return returnedBytes + textSize(b.Line, b.From.Boot, b.Why, b.Final) }

// memberSize returns the size of a job's lock or progress, which is "" if the job has none.
func memberSize(text string) int {
	if text == "" {
		return 0
	}
	return memberBytes + textSize(text)
}

func chargesSize(open []StepCharge) (size int) {
	for i := range open {
		size += chargeBytes + len(open[i].Step) + len(open[i].Run.Boot)
	}
	return size
}

// takeReturned removes the entry of job seq from State.Back, and returns it.
func (s *State) takeReturned(seq uint64) (b Returned, ok bool) {
	if b, ok = s.Back[seq]; ok {
		s.entryBytes -= b.size()
		delete(s.Back, seq)
	}
	return b, ok
}

// setReturned replaces the entry of job seq in State.Back.
func (s *State) setReturned(seq uint64, b Returned) {
	if old, ok := s.Back[seq]; ok {
		s.entryBytes -= old.size()
	}
	s.entryBytes += b.size()
	s.Back[seq] = b
}

// measure adds up the sizes again, after the state has changed in bulk.
func (s *State) measure() {
	s.entryBytes, s.chargeBytes = 0, 0
	for _, b := range s.Back {
		s.entryBytes += b.size()
	}
	for _, lock := range s.Locks {
		s.entryBytes += memberSize(lock)
	}
	for _, value := range s.Progress {
		s.entryBytes += memberSize(value)
	}
	for _, open := range s.Charges {
		s.chargeBytes += chargesSize(open)
	}
}
