package command

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestCancellingDelayedJobsGoesOnOnlyAfterAnUnknownHandle(t *testing.T) {
	s := newDevShell(t)
	var published struct{ Delayed string }
	if err := json.Unmarshal([]byte(s.mustRun(0, "publish", "default", "--delay", "1h", "x")), &published); err != nil {
		t.Fatal(err)
	}
	const unknown = "0o5ji9wo9m8-9f3c2a7be104"
	expect.Equal(t, "the output for one unknown handle", s.mustRun(1, "delayed", "cancel", "default", "-o", "json", unknown), "")
	expect.Equal(t, "the output for an unknown queue", s.mustRun(1, "delayed", "cancel", "nowhere", "-o", "json", unknown, published.Delayed), "")
	expect.Equal(t, "the output", s.mustRun(1, "delayed", "cancel", "default", unknown, published.Delayed), "cancelled "+published.Delayed+"\n")
	expect.Equal(t, "the warning names the handle", strings.Contains(s.errs.String(), unknown), true)
}
