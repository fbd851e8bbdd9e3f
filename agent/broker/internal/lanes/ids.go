package lanes

// idGroup is a set of publishes with the same id that may run concurrently. It holds either one exclusive publish, or
// consecutive non-exclusive ones. The groups of an id run one after the other, in order of arrival. The path's mutex
// guards every field.
type idGroup struct {
	id         string
	exclusive  bool
	unfinished int           // the number of its publishes that have not ended
	blocked    chan struct{} // closed and set to nil when the previous group ends; nil if there was none
	next       *idGroup
}

// joinGroupLocked adds a publish to the latest group of its id, and returns that group. If the publish or the latest
// group is exclusive, it starts a new group that waits for the latest one.
func (p *Path) joinGroupLocked(pub Publish) *idGroup {
	g := p.lastOfID[pub.ID]
	if g == nil || g.exclusive || pub.Exclusive {
		previous := g
		g = &idGroup{id: pub.ID, exclusive: pub.Exclusive}
		if previous != nil {
			previous.next, g.blocked = g, make(chan struct{})
		}
		p.lastOfID[pub.ID] = g
	}
	g.unfinished++
	return g
}

// leaveGroupLocked records that one publish of g has ended. When the last one ends, it unblocks the next group with the
// same id.
func (p *Path) leaveGroupLocked(g *idGroup) {
	g.unfinished--
	switch {
	case g.unfinished > 0:
	case g.next == nil:
		delete(p.lastOfID, g.id)
	default:
		close(g.next.blocked)
		g.next.blocked = nil
	}
}
