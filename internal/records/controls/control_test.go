package controls

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

func TestNamesOfRecords(t *testing.T) {
	key := func(s string) *string { return &s }
	for name, record := range map[string]string{
		"pause.orders":                  Pause("orders", nil),
		"pause.orders._":                Pause("orders", key("")),
		"pause.orders.=5F":              Pause("orders", key("_")),
		"pause.orders.acme":             Pause("orders", key("acme")),
		"weight.orders.a=2Eb":           Weight("orders", "a.b"),
		"weight.orders._":               Weight("orders", ""),
		"weight.orders.=2A":             Weight("orders", "*"),
		"weight.orders.=3E":             Weight("orders", ">"),
		"pause.orders.=0D=0A":           Pause("orders", key("\r\n")),
		"pause.o-1_X.=F0=9F=98=80":      Pause("o-1_X", key("😀")),
		"pause.pause.weight":            Pause("pause", key("weight")),
		"pause.weight.pause":            Pause("weight", key("pause")),
		"weight.weight." + longest("a"): Weight("weight", longest("a")),
	} {
		if record != name {
			t.Errorf("%q, want %q", record, name)
		}
	}
	for _, name := range []string{
		"pause.", "pause..a", "pause.q.", "weight.q", "weight.", "weight.q.", "weight.q.a.b", "pause.q.a.b", "pause.q.=5f", "pause.q.*",
	} {
		if got, err := decodeControl(bucket.Entry{Key: name, Value: []byte(`{"weight":1}`)}); err == nil {
			t.Errorf("%q: %+v, want none", name, got)
		}
	}
}

func longest(s string) string { return strings.Repeat(s, 128) }

// Whatever a key holds, its record has one name, which has three tokens of harmless bytes, and is its own.
func TestNamesAreInjective(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := rapid.StringN(0, 40, 40).Draw(t, "key")
		for _, name := range []string{Pause("q", &key), Weight("q", key)} {
			if strings.Count(name, ".") != 2 || strings.ContainsAny(name, "*> \r\n\x00") {
				t.Fatalf("%q", name)
			}
			if back, err := decodeControl(bucket.Entry{Key: name, Value: []byte(`{"weight":1}`)}); err != nil || back.Queue != "q" || back.Key == nil || *back.Key != key {
				t.Fatalf("%q became %q and then %+v, %v", key, name, back, err)
			}
		}
	})
}

func TestRecordsOfWeights(t *testing.T) {
	for text, weight := range map[string]fairshare.Weight{
		`{"weight":0.001}`: 1, `{"weight":0.999}`: 999, `{"weight":1}`: 1000, `{"weight":2.5,"agent":"agent-1","at":"2026-11-29T12:00:00Z"}`: 2500, `{"weight":1000}`: 1_000_000,
		"": 0, "{": 0, "{}": 0, "[]": 0, `{"weight":0}`: 0, `{"weight":-1}`: 0, `{"weight":0.0004}`: 0, `{"weight":1000.1}`: 0, `{"weight":1e99}`: 0, `{"weight":"x"}`: 0,
	} {
		if c, err := decodeControl(bucket.Entry{Key: "weight.q.a", Value: []byte(text)}); c.Weight != weight || (err == nil) != (weight > 0) {
			t.Errorf("%q: %+v %v, want %d", text, c, err, weight)
		}
	}
	// Of a pause only the record counts.
	for _, text := range []string{"", "{", "{}", `{"agent":7}`, `{"weight":2}`} {
		if c, err := decodeControl(bucket.Entry{Key: "pause.q", Value: []byte(text)}); err != nil || c.Agent != "" || c.Weight != 0 {
			t.Errorf("%q: %+v %v", text, c, err)
		}
	}
}
