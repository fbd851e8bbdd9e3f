package command

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

func TestTheRunTimeFollowsTheOtherColumns(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	attempts := []api.JobAttempt{{StartedAt: start, EndedAt: start.Add(time.Hour)}, {StartedAt: start, EndedAt: start.Add(1500 * time.Millisecond)}}
	for state, want := range map[api.JobState]string{
		api.JobDone:     "SEQ STATE LEVEL TENANT ID ATTEMPT AGE DETAIL RAN 7 done 0 acme - 2 - - 1.5s",
		api.JobRetrying: "SEQ STATE LEVEL TENANT ID ATTEMPT AGE DETAIL 7 retrying 0 acme - 2 -",
	} {
		var out strings.Builder
		printJobs(&out, &api.JobList{Jobs: []api.Job{{Seq: 7, State: state, Key: "acme", Attempt: 2, Attempts: attempts}}})
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestADoneJobSaysThatItsPayloadIsEmpty(t *testing.T) {
	var out strings.Builder
	printJob(&out, &api.Job{Seq: 7, State: api.JobDone, Data: new("")})
	if !strings.Contains(out.String(), "published with an empty one") {
		t.Errorf("the job is shown as %q", out.String())
	}
}
