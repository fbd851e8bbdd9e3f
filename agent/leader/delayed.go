package leader

// withDelayed returns a reply function that adds the count of delayed messages, if the request asks for it. Only the leader's agent
// counts them, so that all agents share one count.
func (l *leader) withDelayed(d *Do, reply func(*Answer)) func(*Answer) {
	count := l.m.o.CountDelayed
	if !d.Delayed || count == nil {
		return reply
	}
	return func(a *Answer) {
		count(func(levels []uint64) {
			a.Delayed = levels
			reply(a)
		})
	}
}
