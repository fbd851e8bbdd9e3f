package leader

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/sources"
)

// sourced is a fault profile in which jobs come from another stream. That is created anew now and then.
func sourced(w *faultProfile) {
	w.sourced, w.messages = true, 2
	w.alsoDefine(func(def *config.Queue) { def.Sources = []config.Source{{Stream: "EVENTS", Subject: "events.>"}} })
}

// simSource is a stream that feeds the queue. Its sequences begin at 1.
type simSource struct {
	events  []*jobRecord
	copied  int // JetStream's position
	copying bool
}

func (s *sim) publishEvent(line string) {
	v := s.srv
	if s.now < v.down {
		s.at(v.down, func() { s.publishEvent(line) })
		return
	}
	if v.source.copied == len(v.source.events) && v.count() == 0 && s.p(0.2) {
		s.log("the source is created anew")
		v.source.events, v.source.copied = nil, 0
	}
	v.source.events = append(v.source.events, s.check.published(line, s.drawLock()))
	v.copyEvents()
}

// copyEvents copies what is behind JetStream's position into the queue, one message at a time.
func (v *simServer) copyEvents() {
	src := &v.source
	if src.copying || src.copied == len(src.events) {
		return
	}
	src.copying = true
	v.s.at(max(v.s.now, v.down)+v.s.between(0, 2*ms), func() {
		src.copying = false
		if v.s.now >= v.down && src.copied < len(src.events) {
			f := src.events[src.copied]
			src.copied++
			v.storeFor(f.line, f).origin = sources.Origin{Stream: "EVENTS", Subject: "events.>", Seq: uint64(src.copied)}
		}
		v.copyEvents()
	})
}

// forgetPosition leaves what a server knows after a restart: the position of the newest copy that is still stored.
func (v *simServer) forgetPosition() {
	v.source.copied = 0
	for _, m := range v.msgs {
		if m.gone == 0 && m.origin.Seq > 0 {
			v.source.copied = int(m.origin.Seq)
		}
	}
	v.copyEvents()
}

// SourceSince implements World. The real one repeats its request, so this one does too.
func (a *simAgent) SourceSince(stream string, at time.Time, done func(sources.Reply, error)) {
	call(a, func(v *simServer) (sources.Reply, error) {
		first := slices.IndexFunc(v.source.events, func(f *jobRecord) bool { return timeOf(f.at).After(at) }) + 1
		return sources.Reply{First: uint64(first), HasOlder: len(v.source.events) > 0 && first != 1}, nil
	}, func(reply sources.Reply, err error) {
		if err != nil {
			a.After(10*ms, func() { a.SourceSince(stream, at, done) })
			return
		}
		done(reply, nil)
	})
}
