package socket

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestSubscribersShareTheMemoryOfABroadcast(t *testing.T) {
	const subscribers, size = 32, 1_000_000
	for name, unit := range map[string]string{"text": "x", "escaped text": "\x01", "binary": "\xff"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, withTopics(t))
			var answers []*http.Response
			for range subscribers {
				answers = append(answers, r.subscribe())
			}
			payload := strings.Repeat(unit, size)
			var before, after runtime.MemStats
			runtime.GC()
			runtime.GC() // the second one empties the pools
			runtime.ReadMemStats(&before)
			r.call("POST", "/v1/topics/news", payload)
			for _, answer := range answers { // each write has begun, and cannot end
				if _, err := io.CopyN(io.Discard, answer.Body, 1000); err != nil {
					t.Fatal(err)
				}
			}
			runtime.GC()
			runtime.ReadMemStats(&after)
			if held := int64(after.HeapAlloc) - int64(before.HeapAlloc); held > subscribers*size/2 {
				t.Errorf("%d busy subscribers hold %d MB for a broadcast of 1 MB", subscribers, held/size)
			}
		})
	}
}

func TestALargeBroadcastIsTheLineThatJSONGives(t *testing.T) {
	r := newRig(t, withTopics(t))
	lines := bufio.NewReader(r.subscribe().Body)
	for _, payload := range []string{"", "<\"a\">\n", "\xff", strings.Repeat("a€😀\u2028\\\x00", 9000), strings.Repeat("\xfe\x00", 40_001)} {
		for _, contentType := range []string{"", `text/x; a="<b>"`} {
			r.call("POST", "/v1/topics/news", payload, "Content-Type", contentType)
			line := api.TopicLine{ContentType: contentType}
			line.Data, line.DataBase64 = api.Text([]byte(payload))
			var want bytes.Buffer
			out := json.NewEncoder(&want)
			out.SetEscapeHTML(false)
			if err := out.Encode(line); err != nil {
				t.Fatal(err)
			}
			if got, err := lines.ReadString('\n'); got != want.String() {
				t.Fatalf("%v: got %.200q, want %.200q", err, got, want.String())
			}
		}
	}
}
