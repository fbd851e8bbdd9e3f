package worker

import (
	"context"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestACommandReportsOnDescriptor3(t *testing.T) {
	for script, want := range map[string]api.Settlement{
		`echo 'output {"a": 1}' >&3; printf 'cost 0' >&3`:  {Result: api.Ack, Output: `{"a":1}`, Cost: new(int64(0))},
		`echo snooze 30s >&3; exit 1`:                      {Result: api.Snooze, Delay: "30s", Reason: "exit status 1"},
		`echo snooze 30s key >&3`:                          {Result: api.Snooze, Delay: "30s", Scope: api.ScopeKey, Reason: "to be tried again after 30s"},
		`echo reject no such user >&3`:                     {Result: api.Reject, Reason: "no such user"},
		`echo snore >&3; echo cost much >&3`:               {Result: api.Ack},
		`printf 'Error: no\n  at step\nBye\n' >&2; exit 1`: {Result: api.Nack, Reason: "exit status 1: Bye\nError: no\n  at step\nBye"},
		`echo snooze 30s queue >&3; exit 1`:                {Result: api.Snooze, Delay: "30s", Scope: api.ScopeQueue, Reason: "exit status 1"},
		`echo snooze 30s queue: no quota >&3`:              {Result: api.Snooze, Delay: "30s", Scope: api.ScopeQueue, Reason: "no quota"},
		`echo snooze 30s queue is full >&3`:                {Result: api.Snooze, Delay: "30s", Reason: "queue is full"},
		`echo snooze soon >&3`:                             {Result: api.Nack, Reason: `file descriptor 3: "snooze soon": ` + errSnooze.Error()},
		`echo snooze 1m 30s key over the quota >&3`:        {Result: api.Snooze, Delay: "1m30s", Scope: api.ScopeKey, Reason: "over the quota"},
		`printf 'progress 50%%\ncost 12.5\noutput ok' >&3`: {Result: api.Ack, Output: `"ok"`, Cost: new(int64(13))},
		`printf 'output {\n "a": 1\n}\ncost 2\n' >&3`:      {Result: api.Ack, Output: `{"a":1}`, Cost: new(int64(2))},
		`printf 'output "\377"' >&3`:                       {Result: api.Ack, OutputDropped: true},
		`printf 'output %05000000d\ncost 2' 1 >&3`:         {Result: api.Ack, OutputDropped: true, Cost: new(int64(2))},
	} {
		agent := clienttest.New(t)
		agent.Put(0, "k", "x")
		startTestWorker(t, agent, script).wait()
		got := agent.Settled()[0]
		got.Token = ""
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", script, got, want)
		}
	}
}

// The shell dies of SIGTERM, and its child ignores it.
func TestARevokedCommandLeavesNoChild(t *testing.T) {
	var out output
	script := `sh -c 'trap "" TERM; echo $PPID; exec sleep 60 >&- 2>&-' & wait`
	r, err := New(t.Context(), []string{"sh", "-c", script}, &out, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	r.grace = 200 * time.Millisecond
	ctx, revoke := context.WithCancel(t.Context())
	defer revoke()
	ended := make(chan error, 1)
	go func() { ended <- r.Handle(ctx, &client.Message{}) }()
	waitFor(t, "the child", func() bool { return strings.HasSuffix(out.String(), "\n") })
	pid, err := strconv.Atoi(strings.TrimSpace(out.String()))
	if err != nil || !processGroup(pid).isAlive() {
		t.Fatalf("group %q does not run: %v", out.String(), err)
	}
	began := time.Now()
	revoke()
	if err := <-ended; err == nil || time.Since(began) < r.grace {
		t.Errorf("the handler returned %v after %v, while the child ran", err, time.Since(began))
	}
	waitFor(t, "the end of the child", func() bool { return !processGroup(pid).isAlive() })
}
