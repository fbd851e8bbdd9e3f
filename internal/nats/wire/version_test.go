package wire

import "testing"

func TestOlder(t *testing.T) {
	for version, want := range map[string]bool{
		"2.14.10": false, "2.14.9": true, "2.14.11": false, "2.9.99": true, "2.15.0": false, "1.99.99": true, "3.0.0": false, "10.0.0": false,
		"v2.14.9": true, "2.14.9-RC.1": true, "2.14.10-RC.1": false, "2.14.9+build": true,
		"": false, "dev": false, "2.14": false, "2.x.1": false,
	} {
		if got := IsOlderVersion(version, "2.14.10"); got != want {
			t.Errorf("%q is older: %v, want %v", version, got, want)
		}
	}
}
