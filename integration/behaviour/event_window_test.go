//go:build long

package behaviour

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// An event with an id takes up to four writes, and the id's window can end before any of them. The queue "mail"
// remembers ids for longer than the event stream does.
func TestAnEventAtTheEndOfItsWindowIsADuplicateOrReachesTheQueue(t *testing.T) {
	const topic, window, roundTrip = "orders.created", 5 * time.Second, 200 * time.Millisecond
	yaml := fmt.Sprintf("events: {max_age: %v}", window) + subscribedQueues // the window is no longer than max_age
	for name, firstIsStored := range map[string]bool{"after an event": true, "after an agent that died with its claim": false} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			server := harness.StartNATS(t)
			network := server.Link(t)
			near := harness.StartAgent(t, harness.Settings{ID: "near", NATS: server.URL, YAML: yaml})
			far := harness.StartAgent(t, harness.Settings{ID: "far", NATS: network.URL, YAML: yaml})
			network.Change(harness.LinkState{Delay: roundTrip / 2})

			var jobs []string
			for inTime := range 5 { // how many writes of the repeat can arrive within the window
				id := fmt.Sprint(inTime)
				var first uint64
				if firstIsStored {
					first = near.Emit(topic, "first "+id, api.HeaderKey, "acme", api.HeaderID, id).Seq
					jobs = append(jobs, "first "+id)
				} else {
					claim, err := server.JetStream().Publish(t.Context(), "fl.e.id", nil, jetstream.WithMsgID("acme:"+topic+":"+id))
					if err != nil {
						t.Fatal(err)
					}
					first = claim.Sequence
				}
				time.Sleep(window - time.Duration(inTime)*roundTrip) // virtual time, up to the moment under test

				repeat := far.Emit(topic, "repeat "+id, api.HeaderKey, "acme", api.HeaderID, id)
				// The second write finds an earlier event, and the third confirms an unused claim.
				harness.Equal(t, "repeat "+id+" is a duplicate", repeat.Duplicate, firstIsStored && inTime >= 2)
				if repeat.Duplicate {
					harness.Equal(t, "the sequence of duplicate "+id, repeat.Seq, first)
					continue
				}
				harness.Equal(t, "repeat "+id+" uses the earlier claim", repeat.Seq == first+1, !firstIsStored && inTime >= 3)
				jobs = append(jobs, "repeat "+id)
			}
			near.Emit(topic, "last", api.HeaderKey, "acme")
			near.WantJobs("mail", append(jobs, "last")...)
		})
	}
}
