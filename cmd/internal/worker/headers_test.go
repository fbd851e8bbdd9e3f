package worker

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestABodyThatFrameworksWouldConsumeGoesAsBytes(t *testing.T) {
	for declared, isKept := range map[string]bool{
		"application/json; charset=utf-8": true, "text/plain": true,
		"application/x-www-form-urlencoded": false, "Application/X-WWW-Form-Urlencoded;charset=x": false, "multipart/form-data; boundary=b": false,
		"application/x-www-form-urlencoded, x": false, "json": false, "*/*": false,
	} {
		got, want := http.Header{}, http.Header{"Content-Type": {declared}}
		if !isKept {
			want = http.Header{"Content-Type": {"application/octet-stream"}, "Fairlead-Content-Type": {declared}}
		}
		setContentType(got, declared)
		expect.Equal(t, declared, got, want)
	}
}

func TestTheHeadersOfAJobWithATraceAndATimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got, err := jobHeader(&client.Message{
			Token: "t", Queue: "q", Priority: "1", Seq: 17, Attempt: 2, MaxAttempts: 5, Snoozes: 3, Cost: 4, Fence: 6, Lock: "l", LockLimit: 1,
			TimeoutAt: time.Now().Add(time.Minute), GiveWayAt: time.Now().Add(time.Second), Headers: map[string]string{"traceparent": "00-a", "tracestate": "a=b,c=d"},
		})
		expect.Equal(t, "the error", err, nil)
		expect.Equal(t, "the headers", got, http.Header{
			"Fairlead-Token": {"t"}, "Fairlead-Queue": {"q"}, "Fairlead-Priority": {"1"}, "Fairlead-Key": {""}, "Fairlead-Id": {""}, "Fairlead-Seq": {"17"},
			"Fairlead-Attempt": {"2"}, "Fairlead-Max-Attempts": {"5"}, "Fairlead-Snoozes": {"3"}, "Fairlead-Cost": {"4"}, "Fairlead-Fence": {"6"},
			"Fairlead-Lock": {"l"}, "Fairlead-Timeout": {"60000ms"}, "Fairlead-Give-Way-At": {"2000-01-01T00:00:01Z"}, "Fairlead-Encoding": {"percent"},
			"Traceparent": {"00-a"}, "Tracestate": {"a=b,c=d"}, "Content-Type": {"application/octet-stream"},
		})
	})
}
