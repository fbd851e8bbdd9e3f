package legacy

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/nats/bucket"
)

func TestFleet(t *testing.T) {
	var f Fleet
	start := time.Unix(1000, 0)
	for key, value := range map[string]string{
		"hb.old.main": `{"agent":"old","capsule":"main","definitions":{"q":{"hash":"x"}},"interval_ms":1000}`,
		"hb.seldom._": `{"agent":"seldom","capsule":"","definitions":{"q":{},"r":{}},"interval_ms":60000}`,
		"hb.new.pod":  `{"agent":"new.pod","capsules":[],"definitions":{"q":{}}}`,
		"hb.not.json": `{`,
	} {
		f.Observe(start, bucket.Entry{Key: key, Value: []byte(value)})
	}
	expect := func(what string, got []string, want string) {
		t.Helper()
		if fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", what, got, want)
		}
	}
	expect("agents of q", f.Serving("q"), "[old seldom]")
	expect("agents of another queue", f.Serving("s"), "[]")
	expect("silent at the limit", f.StaleKeys(start.Add(10*time.Second), 10*time.Second), "[]")
	expect("silent after it", f.StaleKeys(start.Add(11*time.Second), 10*time.Second), "[hb.old.main]")
	f.ResetTimers(start.Add(5 * time.Second))
	expect("silent after an outage", f.StaleKeys(start.Add(11*time.Second), 10*time.Second), "[]")
	f.Observe(start, bucket.Entry{Key: "hb.old.main", Deleted: true})
	expect("agents after a deletion", f.Serving("q"), "[seldom]")
}
