package socket

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// The spellings are those of docs/values.md.
func TestWholeNumbersOfAPublishTakeEverySpelling(t *testing.T) {
	q := &config.Queue{Name: "q", Levels: 1}
	for _, text := range []string{"1000", "1_000", "1e+03", "1000.0", "1k", " 1000 "} {
		h := http.Header{api.HeaderLock: {"doc"}, api.HeaderLockLimit: {text}, api.HeaderCost: {text}}
		if p, err := ParseStored(q, h, nil); err != nil || p.LockLimit != 1000 || *p.Cost != 1000 {
			t.Errorf("the headers %q: limit %d, %v", text, p.LockLimit, err)
		}
	}
	for _, text := range []string{"1000", "1e+03", "1000.0", `"1000"`, `"1_000"`, `"1k"`} {
		line := fmt.Sprintf(`{"data":"x","lock":"doc","lock_limit":%s,"cost":%[1]s}`, text)
		if p, err := parseLine(q, []byte(line), 100); err != nil || p.LockLimit != 1000 || *p.Cost != 1000 {
			t.Errorf("%s: limit %d, %v", line, p.LockLimit, err)
		}
	}
	for _, text := range []string{"1,000", "1.000", "1.5", "0", "-1", "2M"} {
		if _, err := ParseStored(q, http.Header{api.HeaderLock: {"doc"}, api.HeaderLockLimit: {text}}, nil); err == nil {
			t.Errorf("the lock limit %q is accepted", text)
		}
	}
}

func TestBooleanParametersTakeEverySpelling(t *testing.T) {
	for text, want := range map[string]bool{"true": true, "Yes": true, "ON": true, "1": true, "t": true, "no": false, "off": false, "F": false} {
		p := parameters{Values: url.Values{"payload": {text}}}
		if got := p.flag("payload"); got != want || p.err != nil {
			t.Errorf("%s: %v, %v", text, got, p.err)
		}
	}
}
