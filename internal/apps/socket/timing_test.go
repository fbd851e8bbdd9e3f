package socket

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
)

func TestTiming(t *testing.T) {
	now := time.Date(2026, 11, 29, 12, 0, 0, 500, time.UTC)
	for _, c := range []struct {
		draft
		queueTTL time.Duration
		due      time.Duration // from now
		lives    time.Duration
		bad      string // what the error says
	}{
		{draft{}, 0, 0, 0, ""},
		{draft{delay: "3s"}, 0, 3 * time.Second, 0, ""},
		{draft{delay: "0s"}, 0, 0, 0, ""},
		{draft{delay: "3654d"}, 0, 87696 * time.Hour, 0, ""},
		{draft{at: "2036-11-29T12:00:00Z", ttl: "3654d"}, 0, 3653*24*time.Hour - 500, 87696 * time.Hour, ""},
		{draft{at: "2026-11-29T12:00:01.25+01:00"}, 0, -time.Hour + 1250*time.Millisecond - 500, 0, ""}, // has passed
		{draft{at: "2026-11-29T12:00:01.25Z"}, 0, 1250*time.Millisecond - 500, 0, ""},
		{draft{at: "1970-01-01T00:00:00Z"}, time.Hour, now.Sub(time.Unix(0, 0)) * -1, 0, ""},
		{draft{ttl: "1500ms"}, 0, 0, 1500 * time.Millisecond, ""},
		{draft{delay: "1h", ttl: "1h1ms"}, time.Minute, time.Hour, time.Hour + time.Millisecond, ""},
		{draft{delay: "59m"}, time.Hour, 59 * time.Minute, 0, ""},

		{draft{delay: "3"}, 0, 0, 0, "unit"},
		{draft{delay: "-1ns"}, 0, 0, 0, "between 0s"},
		{draft{delay: "3654d1s"}, 0, 0, 0, "ten years"},
		{draft{at: "noon"}, 0, 0, 0, "RFC 3339"},
		{draft{at: "2036-11-30T12:00:01Z"}, 0, 0, 0, "at most ten years"},
		{draft{at: "2026-11-29T12:00:01Z", delay: "1s"}, 0, 0, 0, "one of them"},
		{draft{ttl: "0s"}, 0, 0, 0, "above 0s"},
		{draft{ttl: "1y"}, 0, 0, 0, "unit"},
		{draft{delay: "1h", ttl: "1h"}, 0, 0, 0, "expire before it is due"},
		{draft{delay: "1h"}, time.Hour, 0, 0, "expire before it is due"},
	} {
		d := c.draft
		d.queue = &config.Queue{Name: "q", TTL: c.queueTTL}
		err := d.finalize(now)
		if c.bad != "" {
			if err == nil || !strings.Contains(err.Error(), c.bad) || !strings.Contains(err.Error(), string(api.CodeBadRequest)) {
				t.Errorf("%+v: %v does not say %q", c, err, c.bad)
			}
			continue
		}
		at := time.Time{}
		if c.delay != "" || c.at != "" {
			at = now.Add(c.due)
		}
		if err != nil || !d.At.Equal(at) || d.TTL != c.lives {
			t.Errorf("%+v: at %v, ttl %v, %v; want %v, %v", c, d.At, d.TTL, err, at, c.lives)
		}
	}
}

// A delayed message is answered with its handle, by itself and in a batch.
func TestDelayedIsAnsweredWithAHandle(t *testing.T) {
	r := newRig(t)
	var again bool
	r.store = func(p broker.Publication) (broker.Receipt, error) {
		if left := time.Until(p.At); left < 50*time.Second || left > time.Minute {
			return broker.Receipt{}, fmt.Errorf("due in %v", left)
		}
		if again {
			return broker.Receipt{Level: 1, Duplicate: true}, nil
		}
		return broker.Receipt{Delayed: "abc-1", Level: 1}, nil
	}
	for _, c := range []struct{ one, line string }{
		{`{"queue":"orders","priority":1,"key":"k","delayed":"abc-1","duplicate":false}`, `{"delayed":"abc-1","duplicate":false}`},
		{`{"queue":"orders","priority":1,"key":"k","duplicate":true}`, `{"duplicate":true}`},
	} {
		for _, header := range [][]string{{"Fairlead-Delay", "1m"}, {"Fairlead-At", time.Now().Add(time.Minute).Format(time.RFC3339Nano)}} {
			a := r.call("POST", ordersPath, "x", append(header, api.HeaderKey, "k")...)
			if a.StatusCode != 201 || strings.TrimSpace(a.body) != c.one {
				t.Errorf("%v: %d %s, want %s", header, a.StatusCode, a.body, c.one)
			}
		}
		a := r.call("POST", batchPath, `{"data":"x","delay":"1m"}`+"\n"+`{"data":"x","at":"`+time.Now().Add(time.Minute).Format(time.RFC3339Nano)+"\"}\n")
		if a.body != c.line+"\n"+c.line+"\n" {
			t.Errorf("batch: %s, want %s", a.body, c.line)
		}
		again = true
	}
}

func TestDelayedCalls(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Face = Admin })
	a := r.call("GET", "/v1/queues/orders/delayed?max=7", "")
	if a.StatusCode != 200 || !strings.Contains(a.body, `{"delayed":[{"handle":"h","at":"1970-01-01T00:00:00Z","priority":0,"key":"k","bytes":0,`) || !strings.Contains(a.body, `"total":3`) {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	if a := r.call("DELETE", "/v1/queues/orders/delayed/a%2Fb", ""); a.StatusCode != 204 || a.body != "" {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	r.mu.Lock()
	r.cancel = func(string, string) error {
		return &api.Error{Code: api.CodeUnknownHandle, Message: "no delayed message has this handle"}
	}
	reads := append([]string(nil), r.reads...)
	r.mu.Unlock()
	wantError(t, r.call("DELETE", "/v1/queues/orders/delayed/h", ""), 404, api.CodeUnknownHandle)
	if want := []string{"delayed orders 7", "cancel orders a/b"}; !reflect.DeepEqual(reads, want) {
		t.Errorf("asked for %q, want %q", reads, want)
	}
	wantError(t, r.call("GET", "/v1/queues/orders/delayed?max=0", ""), 400, api.CodeBadRequest)
	wantError(t, r.call("GET", "/v1/queues/nope/delayed", ""), 404, api.CodeUnknownQueue)
	wantError(t, r.call("DELETE", "/v1/queues/nope/delayed/h", ""), 404, api.CodeUnknownQueue)
	wantError(t, r.call("DELETE", "/v1/queues/orders/delayed/h?x=1", ""), 400, api.CodeBadRequest)
}
