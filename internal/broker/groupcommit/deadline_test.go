package groupcommit

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAnOverdueWriteFailsAlone(t *testing.T) {
	p := measuredPublisher(slowDisk)
	before, refused := len(p.stored), []int{}
	for i := range 200 {
		options := WriteOptions{Deadline: p.now.Add(time.Minute)}
		if i == 100 || i == 150 { // these wait behind the first writes for longer
			options.Deadline = p.now.Add(slowDisk / 2)
		}
		p.writer.Store(message("a", fmt.Sprint("late", i), 1), options, func(_ wire.PubAck, err error) {
			if errors.Is(err, errOverdue) {
				refused = append(refused, i)
			}
		})
	}
	p.run()
	expect.Equal(t, "the refused writes", fmt.Sprint(refused), "[100 150]")
	expect.Equal(t, "the stored writes", len(p.stored)-before, 198)
}

func TestADeadlineCanPassAtEachMomentOfAGroupsLife(t *testing.T) {
	for halfSyncs := range time.Duration(4 * groupSyncs) {
		p := measuredPublisher(slowDisk)
		p.terms.Deadline = p.now.Add(20*slowDisk + halfSyncs*slowDisk/2)
		outcomes := p.publish(200, 700, 64)
		p.checkOutcomes(t, outcomes)
		expect.Equal(t, "the stored writes", len(p.stored), 700-failed(outcomes))
	}
}

// windowRecorder records for how long a single write may be repeated.
type windowRecorder struct {
	*server
	window time.Duration
}

func (r *windowRecorder) Store(_ *nats.Msg, window time.Duration, _ func(wire.PubAck, error)) {
	r.window = window
}

func TestAWriteIsNotRepeatedAfterItsDeadline(t *testing.T) {
	for window, want := range map[time.Duration]time.Duration{0: time.Minute, time.Hour: time.Minute, time.Second: time.Second} {
		r := &windowRecorder{server: newServer(1, 0)}
		New(r).Store(message("a", "1", 1), WriteOptions{Window: window, Deadline: r.now.Add(time.Minute)}, nil)
		expect.Equal(t, fmt.Sprint("the time for repeats with a window of ", window), r.window, want)
	}
}
