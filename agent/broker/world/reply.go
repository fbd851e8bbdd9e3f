package world

import (
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/leader"
)

const (
	// bounceBit is set in the id of an answer whose delivery is tracked. It distinguishes that id from those of
	// requests.
	bounceBit = 1 << 63
	// bounceTimeout is how long the server may take to report that an answer had no receiver.
	bounceTimeout = 2 * time.Second
)

// reply sends a, the leader's answer to request id. If a.Undelivered is set, the answer is sent in its own message with
// a reply subject. The server then reports "no responders" if the requesting agent is gone, which triggers that
// callback.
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

// handleBounce calls the Undelivered callback of the answer that the server has reported as having no receiver.
func (w *World) handleBounce(number uint64) {
	if undelivered := w.bounces[number]; undelivered != nil {
		delete(w.bounces, number)
		undelivered()
	}
}
