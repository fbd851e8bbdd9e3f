package socket

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
)

// watchPulls returns a channel that gets the capsule and the slots of each pull.
func (r *rig) watchPulls() <-chan string {
	seen := make(chan string, 1)
	r.take = func(_ context.Context, name string, request capsule.Request) ([]*broker.Message, delivery.Owner, error) {
		seen <- fmt.Sprint(name, " ", request.Slots)
		return nil, r.fakeAgent, nil
	}
	return seen
}

func TestAPullNamesQueues(t *testing.T) {
	r := newRig(t)
	r.capsules = append(r.capsules, config.NewCapsule("mail", "mail"))
	seen := r.watchPulls()
	for name, want := range map[string]string{
		"queues:plain,orders": "work", "queues:mail": "mail", "queues:orders": "queues:orders", "queues%3Aplain%2C%20mail,plain": "queues:mail,plain",
	} {
		if a := r.call("POST", "/v1/capsules/"+name+"/next", ""); a.StatusCode != http.StatusNoContent {
			t.Fatalf("%s: %d %s", name, a.StatusCode, a.body)
		}
		if got := <-seen; got != want+" 0" {
			t.Errorf("%s is served by %s, want %s", name, got, want)
		}
	}
	for name, want := range map[string]struct {
		code api.Code
		says string
	}{
		"queues:":                                {api.CodeBadRequest, "is missing a queue name"},
		"queues:mail,":                           {api.CodeBadRequest, "is missing a queue name"},
		"queues:mail,oders":                      {api.CodeUnknownQueue, `\"oders\"`},
		"queues:work,orders":                     {api.CodeUnknownQueue, `\"work\"`},
		"queues:" + strings.Repeat("mail,", 500): {api.CodeBadRequest, "the limit is 2048"},
	} {
		a := r.call("POST", "/v1/capsules/"+name+"/pull", "")
		if wantError(t, a, want.code.HTTPStatus(), want.code); !strings.Contains(a.body, want.says) {
			t.Errorf("%.30s: %s, want %q", name, a.body, want.says)
		}
	}
}

func TestNamingQueuesOpensNoClosedCapsule(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the peer's credentials")
	}
	r := newRig(t)
	closed := config.NewCapsule("closed", "secret")
	closed.AllowUIDs = []uint32{uint32(os.Getuid()) + 1}
	r.capsules = append(r.capsules, closed)
	for _, name := range []string{"queues:secret", "queues:orders,secret"} {
		wantError(t, r.call("POST", "/v1/capsules/"+name+"/pull", ""), http.StatusForbidden, api.CodeForbidden)
	}
}

func TestSlotsOfAPull(t *testing.T) {
	r := newRig(t)
	seen := r.watchPulls()
	const path = "/v1/capsules/work/pull"
	if a := r.call("POST", path+"?session=connection", "", api.HeaderSlots, "32"); a.StatusCode != http.StatusNoContent || <-seen != "work 32" {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	for _, bad := range []string{"0", "-1", "100001", "many", "1.5"} {
		wantError(t, r.call("POST", path+"?session=connection", "", api.HeaderSlots, bad), http.StatusBadRequest, api.CodeBadRequest)
	}
	if a := r.call("POST", path, "", api.HeaderSlots, "32"); a.StatusCode != http.StatusBadRequest || !strings.Contains(a.body, "add the session parameter") {
		t.Errorf("without a session: %d %s", a.StatusCode, a.body)
	}
}

func TestAPullNumberNeedsSlots(t *testing.T) {
	r := newRig(t)
	const path = "/v1/capsules/work/pull?session=connection"
	for _, bad := range []string{"0", "-1", "first"} {
		wantError(t, r.call("POST", path, "", api.HeaderSlots, "32", api.HeaderPullNumber, bad), http.StatusBadRequest, api.CodeBadRequest)
	}
	if a := r.call("POST", path, "", api.HeaderPullNumber, "1"); a.StatusCode != http.StatusBadRequest || !strings.Contains(a.body, api.HeaderSlots) {
		t.Errorf("without slots: %d %s", a.StatusCode, a.body)
	}
}
