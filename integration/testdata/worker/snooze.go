package main

import (
	"time"

	"github.com/fairlead/fairlead/client"
)

// This file is left out of builds against a client that cannot snooze.
func init() {
	snooze = func(m *client.Message, kind string) error {
		switch {
		case m.Attempt+m.Snoozes > 1:
			return nil
		case kind == "throttled":
			return client.SnoozeKey(100*time.Millisecond, nil)
		}
		return client.Snooze(500*time.Millisecond, nil)
	}
}
