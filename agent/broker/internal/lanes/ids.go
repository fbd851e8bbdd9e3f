package lanes

// idGroup is publishes of one id that may run side by side: either one exclusive publish, or consecutive ones that are not exclusive.
// The groups of an id run one after the other. The path's mutex guards every field.
type idGroup struct {
	id         string
	exclusive  bool
	unfinished int           // its publishes that have not ended
	blocked    chan struct{} // closed when the previous group has ended; nil from then on, and if there was none
	next       *idGroup
}

// joinGroupLocked adds a publish to the latest group of its id, or to a new one behind that.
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

// leaveGroupLocked notes that a publish has ended. The last one of a group lets the next group begin.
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
