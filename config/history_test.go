package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestKeptPayloadsThatCannotFitAreWarnedOf(t *testing.T) {
	for queue, want := range map[string]string{
		"history: {max_payload: 2KiB}, storage: {history_bytes: 256MiB}":               "",
		"history: {max_payload: 1KiB, max_jobs: 1024}, storage: {history_bytes: 1MiB}": "",
		"history: {max_payload: 1KiB, max_jobs: 1025}, storage: {history_bytes: 1MiB}": "fewer than 1025 payloads",
		"history: {max_payload: 380KiB}":                                               "",
		"history: {max_payload: 381KiB}":                                               "3/8 of a NATS message",
	} {
		file := "nats: {url: 'nats://localhost:4222'}\nqueues: [{name: q, " + queue + "}]"
		_, warnings, err := Parse("f.yaml", []byte(file), func(string) (string, bool) { return "", false })
		if got := fmt.Sprint(warnings); err != nil || !strings.Contains(got, want) || want == "" && len(warnings) > 0 {
			t.Errorf("%s: got the warnings %s and the error %v, want %q", queue, got, err, want)
		}
	}
}
