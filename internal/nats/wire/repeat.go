package wire

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
)

// requestUntilAnswered sends a request that is safe to repeat, and returns the result of the first try that ends. It
// adds a try every [AnswerWait], because a cluster drops requests when a stream's leader dies. The earlier tries keep
// waiting, so a slow server can answer too. The context must have a deadline.
//
// A large answer on a slow link causes no further try. A round trip to the server comes before each one, and waits
// behind that answer.
func (c *Conn) requestUntilAnswered(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		answer *nats.Msg
		err    error
	}
	first := make(chan result, 1)
	try := func() {
		answer, err := c.RequestMsgWithContext(ctx, m)
		select {
		case first <- result{answer, err}:
		default:
		}
	}
	go try()
	for probe := true; ; probe = !probe {
		select {
		case r := <-first:
			return r.answer, r.err
		case <-time.After(AnswerWait / 2):
		}
		if probe {
			_ = c.FlushWithContext(ctx) // after a broken connection, the request is lost too
		} else {
			go try()
		}
	}
}
