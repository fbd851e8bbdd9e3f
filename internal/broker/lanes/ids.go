package lanes

// idGroup is a set of publishes with the same job id that are allowed to run concurrently. An exclusive publish, which
// must not overlap with any other publish of its id, forms a group alone. Other consecutive publishes share a group.
// The groups of an id run one after the other, in order of arrival. The Path's mutex guards every field.
type idGroup struct {
	id         string
	exclusive  bool
	unfinished int           // the number of its publishes that have not ended
	blocked    chan struct{} // closed and set to nil when the previous group ends; nil if there was none
	next       *idGroup
}

// joinGroupLocked adds a publish to a group of publishes with the same id that can run concurrently, and returns that
// group. Normally the publish joins the id's latest group. If either of the two is exclusive, the publish starts a new
// group, which waits for the latest one to end.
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
