//go:build long

package behaviour

import (
	"net/http"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// This test needs real time, because nats.go holds a mutex while a write waits.
func TestLargePublishesFailWhenPacketsToNATSVanish(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	link := harness.StartNATS(t).Link(t)
	a := harness.StartAgent(t, harness.Settings{NATS: link.URL, YAML: "queues: [{name: q}]\n"})
	a.Publish("q", "before")
	link.Set(harness.LinkState{ToServer: true, ToAgent: true})

	const publishers = 24 // together, they overfill the kernel's buffers
	payload, answers := strings.Repeat("x", 900<<10), make(chan int, publishers)
	for range publishers {
		go func() {
			status := 0
			if answer, _, err := a.Call(a.HTTP, http.MethodPost, "/v1/queues/q/messages", []byte(payload)); err == nil {
				status = answer.StatusCode
			}
			answers <- status
		}()
	}
	harness.Eventually(t, "every publish is answered", nats.DefaultFlusherTimeout*3/4, func() bool { return len(answers) == publishers })
	unknown := 0
	for range publishers {
		if status := <-answers; status == http.StatusGatewayTimeout {
			unknown++
		} else {
			harness.Equal(t, "the status of a publish that was not sent", status, http.StatusServiceUnavailable)
		}
	}

	link.Set(harness.LinkState{})
	harness.Eventually(t, "publishing works again", harness.Timeout, func() bool { _, refusal := a.TryPublish("q", "after"); return refusal == nil })
	app, stored := a.App("q"), 0
	harness.Equal(t, "the first job", harness.Payloads(app.Take(1, 1))[0], "before")
	for job := harness.Payloads(app.Take(1, 1))[0]; job != "after"; job = harness.Payloads(app.Take(1, 1))[0] {
		harness.Equal(t, "a stored job is whole", job == payload, true)
		if stored++; stored > unknown {
			t.Fatalf("%d jobs were stored, but only %d publishes had an unknown outcome", stored, unknown)
		}
	}
}
