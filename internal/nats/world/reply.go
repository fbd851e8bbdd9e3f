package world

import (
	"strconv"
	"time"

	"github.com/fairlead/fairlead/internal/leader"
)

const (
	// bounceBit is set in the id of an answer whose delivery is tracked. It distinguishes that id from those of
	// requests.
	bounceBit = 1 << 63
	// bounceTimeout is how long the server may take to report that an answer had no receiver.
	bounceTimeout = 2 * time.Second
)

// reply sends the leader's answer to the request with the given id.
//
// If the answer has an Undelivered callback, reply sends it in a separate NATS message with a reply subject. If the
// requesting agent is gone, the server sends "no responders" to that subject, which triggers the callback.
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

// handleBounce handles the server's report that one of the leader's answers had no receiver. It calls the Undelivered
// callback of the answer with the given number.
func (w *World) handleBounce(number uint64) {
	if undelivered := w.bounces[number]; undelivered != nil {
		delete(w.bounces, number)
		undelivered()
	}
}
