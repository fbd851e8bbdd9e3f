package finder

import (
	"context"
	"errors"
	"testing"
)

func TestOnlyASilentLeaderFailsTheWaitingQueries(t *testing.T) {
	unanswered := errors.New("no answer")
	for _, c := range []struct {
		name                     string
		cancelled, otherAnswered bool
		want                     error
	}{
		{name: "the leader is silent", want: unanswered},
		{name: "the caller has left", cancelled: true},
		{name: "the leader answers another query", otherAnswered: true},
	} {
		limiter := new(Finder).limiterFor("q")
		waiting := limiter.newTicket()
		ctx, cancel := context.WithCancel(t.Context())
		limiter.run(ctx, func() error {
			if c.cancelled {
				cancel()
			}
			if c.otherAnswered {
				limiter.run(t.Context(), func() error { return nil })
			}
			return unanswered
		})
		cancel()
		if got := limiter.checkTicket(waiting); !errors.Is(got, c.want) {
			t.Errorf("%s: a waiting query gets %v, want %v", c.name, got, c.want)
		}
	}
}
