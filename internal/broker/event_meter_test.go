package broker

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/eventstream"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func TestEventsThatAgeOutDuringAMeasurementAreReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		_, err := r.wire.JS.CreateStream(testContext(t), jetstream.StreamConfig{
			Name: r.names.EventStream(), Subjects: []string{r.names.EventFilter(">")}, MaxAge: 10 * time.Second,
		})
		for i := 0; i < 3 && err == nil; i++ {
			_, err = r.wire.JS.Publish(testContext(t), strings.ReplaceAll(r.names.EventFilter("paid"), "*", "acme"), nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		stream, q := r.Events(), config.Queue{Name: "full", Subscribe: []string{"paid"}}
		stream.Start = func(context.Context, *config.Queue) (uint64, error) { return 1, nil }
		describe := func() *wire.StreamInfo {
			info, err := stream.Describe(testContext(t))
			if err != nil {
				t.Fatal(err)
			}
			return info
		}
		var meter eventstream.Meter
		measure := func(info *wire.StreamInfo) eventstream.Report {
			if err := meter.Measure(testContext(t), stream, &q, journal.SourcePosition{}, info); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // the agent's copy of the bucket gets the report
			return stream.Report(q.Name)
		}

		time.Sleep(2 * time.Second)
		if report := measure(describe()); report.Backlog.Count != 3 {
			t.Fatalf("with three waiting events, the report is %+v", report)
		}
		outdated := describe()
		time.Sleep(10 * time.Second)
		measure(outdated)
		if report := measure(describe()); report.Lost != 3 || report.Backlog.Count != 0 {
			t.Errorf("after three events have aged out, the report is %+v", report)
		}
	})
}
