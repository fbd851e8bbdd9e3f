package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// ackTimes records when each delivery is acknowledged. It needs no server.
type ackTimes struct {
	amqp.Acknowledger
	at []time.Time
}

func (a ackTimes) Ack(tag uint64, _ bool) error {
	a.at[tag] = time.Now()
	return nil
}

func TestTwoHandlersAcknowledgeEachJobAfterItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, acks, deliveries := time.Now(), ackTimes{at: make([]time.Time, 3)}, make(chan amqp.Delivery, 3)
		for tag, payload := range []string{"0 5000 x", "1 15000 x", "2 7000 x"} {
			deliveries <- amqp.Delivery{Acknowledger: acks, DeliveryTag: uint64(tag), Body: []byte(payload)}
		}
		close(deliveries)
		var out strings.Builder
		if err := handleAll(deliveries, 2, &out); err != nil {
			t.Fatal(err)
		}
		for tag, want := range []time.Duration{5 * time.Millisecond, 15 * time.Millisecond, 12 * time.Millisecond} {
			if got := acks.at[tag].Sub(began); got != want {
				t.Errorf("job %d was acknowledged after %v, want %v", tag, got, want)
			}
		}
		const want = "0 946684800000000 946684800005000\n2 946684800005000 946684800012000\n1 946684800000000 946684800015000\n"
		if out.String() != want {
			t.Errorf("the reports are\n%swant\n%s", &out, want)
		}
	})
}
