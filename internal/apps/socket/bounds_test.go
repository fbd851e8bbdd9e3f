package socket

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestTheServersLimitIsCheckedBeforeALineIsKept(t *testing.T) {
	const stored = 1 << 20
	r := newRig(t, func(o *Options) { o.Agent.(*fakeAgent).maxStored = stored })
	body := `{"data":"` + strings.Repeat("x", 60<<20) + "\"}\n" + `{"data":"next"}`
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	a := r.call("POST", "/v1/queues/plain/batch", body)
	runtime.ReadMemStats(&after)
	if !strings.Contains(a.body, string(api.CodePayloadTooLarge)) || len(r.stored()) != 1 {
		t.Errorf("%d stored, and the answer is %s", len(r.stored()), a.body)
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > 8*stored {
		t.Errorf("refusing the line allocated %d MiB", used>>20)
	}

	// Escapes and compression make a request larger than what is stored.
	r.call("POST", "/v1/queues/plain/batch", `{"data":"`+strings.Repeat(`\u0001`, stored)+`"}`)
	r.call("POST", "/v1/queues/plain/messages", strings.Repeat("x", 2*stored), api.HeaderCompress, "gzip")
	if n := len(r.stored()); n != 3 {
		t.Errorf("%d stored, want 3", n)
	}
	wantError(t, r.call("POST", "/v1/queues/plain/messages", strings.Repeat("x", stored+1)), 413, api.CodePayloadTooLarge)
	wantError(t, r.call("POST", "/v1/settle", "["+strings.Repeat("{},", maxSettlements)+"{}]"), 413, api.CodePayloadTooLarge)
	wantError(t, r.call("POST", "/v1/settle", strings.Repeat("[", 3<<20)), 400, api.CodeBadRequest)
}

func TestOnlyListedUsersPublish(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Publishers.UIDs = []uint32{uint32(os.Getuid()) + 1} })
	wantError(t, r.call("POST", "/v1/queues/plain/messages", "x"), 403, api.CodeForbidden)
	wantError(t, r.call("POST", "/v1/queues/plain/batch", `{"data":"x"}`), 403, api.CodeForbidden)
}
