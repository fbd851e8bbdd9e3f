package groupcommit

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A writer that cannot measure its disk must not hold writes back for long.
func TestAnUnmeasuredWriterLetsWritesGo(t *testing.T) {
	const writes, distance = 1000, 600 * time.Millisecond
	for name, x := range map[string]struct {
		prepare func(*server)
		want    error
		within  time.Duration
	}{
		"no permission":      {func(s *server) { s.refusal = nats.ErrPermissionViolation }, nats.ErrPermissionViolation, 3 * distance},
		"a frozen server":    {func(s *server) { s.frozen = true }, wire.ErrOutcomeUnknown, 7 * wire.AnswerWait},
		"distant duplicates": {func(s *server) { publisherAt(s).publish(0, writes, 64) }, nil, cautionTime + 2*distance},
	} {
		t.Run(name, func(t *testing.T) {
			p := publisherAt(newServer(1, 0))
			x.prepare(p.server)
			p.distance = distance
			began, answered := p.now, 0
			for i := range writes {
				p.writer.Store(p.made(i), p.terms, func(_ wire.PubAck, err error) {
					if took := p.now.Sub(began); errors.Is(err, x.want) && took <= x.within {
						answered++
					}
				})
			}
			if p.run(); answered != writes {
				t.Errorf("%d of %d writes got %v within %v", answered, writes, x.want, x.within)
			}
		})
	}
}
