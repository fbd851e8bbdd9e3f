//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAPublishWithAnIDAndATimeIsOneJobAfterThatTime(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*harness.Agent)
		shift     time.Duration // of the second publish's time
		withoutAt bool
		duplicate bool
	}{
		"the job waits":      {duplicate: true},
		"the job is done":    {meanwhile: func(a *harness.Agent) { a.SettleOne(a.App("main").Hold(1)[0], api.Settlement{Result: api.Ack}) }, duplicate: true},
		"it was cancelled":   {meanwhile: func(a *harness.Agent) { a.MustRun("cancel", "jobs", "--id", "17") }},
		"the window is over": {meanwhile: func(*harness.Agent) { time.Sleep(3 * time.Minute) }},
		"an earlier time":    {shift: -time.Minute},
		"a later, past time": {shift: time.Millisecond},
		"no time":            {withoutAt: true},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			p, at := startJobsQueue(t, "history: 1h"), time.Now().Add(5*time.Second+1234*time.Nanosecond)
			p.At(0).Publish("jobs", "x", api.HeaderID, "17", api.HeaderAt, at.Format(time.RFC3339Nano))
			time.Sleep(10 * time.Second)
			if c.meanwhile != nil {
				c.meanwhile(p.At(0))
			}
			headers := []string{api.HeaderID, "17"}
			if !c.withoutAt {
				headers = append(headers, api.HeaderAt, at.Add(c.shift).In(time.FixedZone("", 3600)).Format(time.RFC3339Nano))
			}
			harness.Equal(t, "the second publish is a duplicate", p.At(1).Publish("jobs", "x", headers...).Duplicate, c.duplicate)
		})
	}
}

func TestARepeatWithATimeIsOneJobAfterAChangeOfLeader(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p, at := startJobsQueue(t, "history: 1h"), time.Now().Add(5*time.Second).Format(time.RFC3339Nano)
		leader := p.Leader()
		a := p.At(1 - leader)
		a.Publish("jobs", "reminder", api.HeaderID, "17", api.HeaderAt, at)
		harness.Equal(t, "the job itself is a duplicate", a.Publish("jobs", "now", api.HeaderID, "17").Duplicate, false)
		time.Sleep(10 * time.Second)
		p.At(leader).Stop()
		results := a.BatchText("jobs", []byte(`{"data":"reminder","id":"17","at":"`+at+`"}`))
		harness.Equal(t, "the repeat is a duplicate", results[0].Duplicate, true)
		harness.Equal(t, "the jobs", listWaiting(a), "now reminder")
	})
}
