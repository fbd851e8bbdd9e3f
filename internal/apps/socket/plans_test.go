package socket

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// fakePlans stores one tenant's assignments, and fails in one queue.
type fakePlans struct {
	*fakeAgent
	mu       sync.Mutex
	assigned map[string]string // by queue
	failing  string
}

func (f *fakePlans) SetPlan(_ context.Context, queue, _, plan string) (*api.KeyPlan, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if queue == f.failing {
		return nil, &api.Error{Code: api.CodeBroker, Message: "NATS does not answer"}
	}
	f.assigned[queue] = plan
	return &api.KeyPlan{}, nil
}

func (*fakePlans) Definitions() []config.Queue {
	plans := map[string]config.Plan{"free": {}}
	return []config.Queue{{Name: "c", Plans: plans}, {Name: "b", Plans: plans}, {Name: "a", Plans: plans}}
}

// HasAssignedPlan has not yet heard of queue c.
func (*fakePlans) HasAssignedPlan(queue, _ string) bool { return queue != "c" }

// reset names the queue that fails from now on, and returns the assignments.
func (f *fakePlans) reset(failing string) map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failing = failing
	return maps.Clone(f.assigned)
}

func TestAPlanChangeThatFailsInOneQueueCanBeRepeated(t *testing.T) {
	f := &fakePlans{assigned: map[string]string{}}
	r := newRig(t, func(o *Options) {
		f.fakeAgent = o.Agent.(*fakeAgent)
		o.Face, o.Agent, o.Admin = Admin, f, f
	})
	for _, c := range []struct {
		method, body, failing string
		status                int
		answer                string
		assigned              map[string]string
	}{
		{"PUT", `{"plan":"free"}`, "b", 503, "the plan was changed in a, c, and the call failed in b; it is safe to repeat the call (queue b: NATS does not answer)", map[string]string{"a": "free", "c": "free"}},
		{"PUT", `{"plan":"free"}`, "", 200, `"queues":["a","b","c"]`, map[string]string{"a": "free", "b": "free", "c": "free"}},
		{"DELETE", "", "a", 503, "the plan was changed in b, and the call failed in a;", map[string]string{"a": "free", "b": "", "c": ""}},
		{"DELETE", "", "", 200, `"plan":""`, map[string]string{"a": "", "b": "", "c": ""}},
	} {
		f.reset(c.failing)
		if a := r.call(c.method, "/v1/keys/acme/plan", c.body); a.StatusCode != c.status || !strings.Contains(a.body, c.answer) {
			t.Errorf("%s is answered %d %s, want %d with %q", c.method, a.StatusCode, a.body, c.status, c.answer)
		}
		if got := f.reset(""); !maps.Equal(got, c.assigned) {
			t.Errorf("after %s, the assignments are %v, want %v", c.method, got, c.assigned)
		}
	}
}
