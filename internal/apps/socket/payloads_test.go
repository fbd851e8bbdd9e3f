package socket

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// fakeJobStore answers lookups with five jobs, whose state moves on with each lookup, and has the payloads of one state.
type fakeJobStore struct {
	*fakeAgent
	states  []api.JobState
	kept    api.JobState
	payload string
}

func (s *fakeJobStore) Jobs(_ context.Context, _ string, q api.JobQuery) (*api.JobList, error) {
	list := new(api.JobList)
	for seq := range uint64(5) {
		if q.Max > 0 && len(list.Jobs) == q.Max {
			list.Next = "more"
			break
		}
		list.Jobs = append(list.Jobs, api.Job{Seq: seq + 1, State: s.states[0]})
	}
	if len(s.states) > 1 {
		s.states = s.states[1:]
	}
	return list, nil
}

func (s *fakeJobStore) Job(ctx context.Context, queue string, _ uint64, _ time.Duration) (*api.Job, error) {
	list, err := s.Jobs(ctx, queue, api.JobQuery{})
	return &list.Jobs[0], err
}

func (s *fakeJobStore) Content(_ context.Context, job *api.Job) (*api.Content, error) {
	if job.State != s.kept {
		return nil, nil
	}
	return &api.Content{Data: &s.payload}, nil
}

func (s *fakeJobStore) rig(t *testing.T) *rig {
	return newRig(t, func(o *Options) {
		s.fakeAgent = o.Agent.(*fakeAgent)
		o.Agent, o.Admin = s, s
	})
}

func TestALookupFollowsAJobThatMovesOn(t *testing.T) {
	for _, path := range []string{"/1?payload=true", "?id=a&payload=true"} {
		for end, want := range map[api.JobState]bool{api.JobDead: true, api.JobDone: false} {
			s := &fakeJobStore{states: []api.JobState{api.JobRunning, end}, kept: api.JobDead, payload: "x"}
			a := s.rig(t).call("GET", "/v1/queues/orders/jobs"+path, "")
			if !strings.Contains(a.body, fmt.Sprintf(`"state":%q`, end)) || strings.Contains(a.body, `"data":"x"`) != want {
				t.Errorf("%s of a job that ends %s: %s", path, end, a.body)
			}
		}
	}
}

func TestLargePayloadsShortenAPage(t *testing.T) {
	s := &fakeJobStore{states: []api.JobState{api.JobWaiting}, kept: api.JobWaiting, payload: strings.Repeat("x", pageCost/2)}
	var list api.JobList
	if err := json.Unmarshal([]byte(s.rig(t).call("GET", "/v1/queues/plain/jobs?id=a&payload=true", "").body), &list); err != nil {
		t.Fatal(err)
	}
	if len(list.Jobs) != 2 || list.Next == "" || len(list.Jobs[1].Payload()) != pageCost/2 {
		t.Errorf("%d jobs, and next is %q", len(list.Jobs), list.Next)
	}
}

func TestPayloadsAreForWhoMayPull(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the peer's credentials")
	}
	r := newRig(t)
	r.capsules[0].AllowUIDs = []uint32{uint32(os.Getuid()) + 1}
	wantError(t, r.call("POST", "/v1/queues/orders/jobs/search", `{"contains":"4711"}`), http.StatusForbidden, api.CodeForbidden)
	for _, path := range []string{"/v1/queues/orders/jobs/1?payload=", "/v1/queues/orders/jobs?id=a&payload="} {
		wantError(t, r.call("GET", path+"true", ""), http.StatusForbidden, api.CodeForbidden)
		wantError(t, r.call("GET", path+"please", ""), http.StatusBadRequest, api.CodeBadRequest)
		if a := r.call("GET", path+"false", ""); a.StatusCode != http.StatusOK {
			t.Errorf("a publisher's lookup: %d %s", a.StatusCode, a.body)
		}
	}
}
