package parse

import (
	"strings"
	"testing"
	"time"
)

func TestTimeOrAgo(t *testing.T) {
	now := time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)
	for text, ago := range map[string]time.Duration{
		"2h": 2 * time.Hour, " 2 hours ago": 2 * time.Hour, "1.5d": 36 * time.Hour, "0": 0,
		"2026-11-29T12:00:00+01:00": time.Hour, "2026-11-29 13:00Z": -time.Hour, "1795953540": time.Minute,
	} {
		if got, err := TimeOrAgo(text, now); err != nil || now.Sub(got) != ago {
			t.Errorf("%q: %v, %v; want %v ago", text, got, err, ago)
		}
	}
	for text, says := range map[string]string{
		"": "such as 2h", "yesterday": "such as 2h", "-2h": "such as 2h", "17": "such as 2h", "10:00": "date and zone", "10:00:00": "date and zone",
		"2026-11-29": "time zone", "2026-11-29T10:00:00": "time zone", "0001-01-01T00:00:00Z": "zero time",
	} {
		if got, err := TimeOrAgo(text, now); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, %v; want an error with %q", text, got, err, says)
		}
	}
}
