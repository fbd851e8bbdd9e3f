package streams

import "testing"

func TestServersCapConsumersSince215(t *testing.T) {
	for version, want := range map[string]bool{"": false, "2.9.25": false, "2.14.10": false, "2.15.0-RC.1": true, "3.0.0": true} {
		if got := hasDefaultConsumerLimit(version); got != want {
			t.Errorf("%q: %v, want %v", version, got, want)
		}
	}
}
