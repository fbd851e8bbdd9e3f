package world

import (
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/leader"
)

const (
	// bounceBit tells the number of an answer from those of requests.
	bounceBit = 1 << 63
	// bounceTimeout is how long the server may take to say that nobody has received an answer.
	bounceTimeout = 2 * time.Second
)

// reply sends an answer. If the leader wants to know that it reached nobody, it travels alone and names a reply subject: the server
// then reports "no responders".
func (w *World) reply(to *packet, id uint64, a *leader.Answer) {
	if a.Undelivered != nil {
		if w.bounces == nil {
			w.bounces = map[uint64]func(){}
		}
		w.serial++
		number := w.serial | bounceBit
		w.bounces[number] = a.Undelivered
		w.loop.After(bounceTimeout, func() { delete(w.bounces, number) })
		to = &packet{subject: to.subject, reply: w.inbox + strconv.FormatUint(number, 10)}
	}
	w.addPart(to, func(b []byte) []byte { return appendAnswer(b, id, a, min(w.MaxPayload(), defaultMaxPayload)/4*3) })
}

func (w *World) handleBounce(number uint64) {
	if undelivered := w.bounces[number]; undelivered != nil {
		delete(w.bounces, number)
		undelivered()
	}
}
