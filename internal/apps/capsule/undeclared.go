package capsule

// The rules that keep slots free count only the slots that workers declare. They must never hold back a worker that declares
// none, because nobody knows how many more jobs it could run. So the capsule sends such a worker an exempt take, which the
// leader treats like a standby's, and whose jobs go to no other worker.
//
// While an ordinary take gets all that it asks for, it serves everybody. Exempt takes alone would starve the other workers.

// undeclaredCredit returns how many jobs the open pulls of workers without declared slots ask for.
func (c *Capsule) undeclaredCredit() (n int) {
	for _, p := range c.pulls {
		if p.declaration == nil {
			n += p.max - len(p.messages)
		}
	}
	return n
}

// exemptCredit returns how many jobs an exempt take from s should ask for now. It returns 0 if the next take should be an
// ordinary one, for the given number of jobs.
func (c *Capsule) exemptCredit(s *source, credit int) int {
	if !s.def.KeepsSpareSlots() {
		return 0
	}
	if wanted := c.undeclaredCredit() - c.pendingExempt; wanted > 0 && (s.empty || wanted >= credit) {
		return min(wanted, credit)
	}
	return 0
}

// needsExemptTake reports whether a worker without declared slots waits, although the last take from s was an ordinary one,
// which the rules may have held back.
func (c *Capsule) needsExemptTake(s *source) bool {
	return !s.exempt && s.empty && s.def.KeepsSpareSlots() && c.undeclaredCredit() > 0
}

// mustNotPark reports whether the last take from s would keep a worker without declared slots waiting, if it stayed at the
// leader, or would wait there for such a worker that has gone.
func (c *Capsule) mustNotPark(s *source) bool {
	return s.def.KeepsSpareSlots() && (c.undeclaredCredit() < c.pendingExempt || !s.exempt && c.undeclaredCredit() > 0)
}
