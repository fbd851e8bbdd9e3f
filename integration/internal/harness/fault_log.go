package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"
)

// An event is a line of the event log from which the fault matrix is made: a fault that was injected, or a verdict on a
// promise. The log is the file that FAIRLEAD_FAULT_LOG names; without it nothing is written.
type event struct {
	At      time.Time `json:"at"`
	Test    string    `json:"test"`
	Fault   string    `json:"fault,omitempty"`
	Target  string    `json:"target,omitempty"`
	Promise string    `json:"promise,omitempty"`
	Held    bool      `json:"held,omitempty"`
	Figures string    `json:"figures,omitempty"`
}

var eventLog sync.Mutex

func logEvent(t *testing.T, e event) {
	name := os.Getenv("FAIRLEAD_FAULT_LOG")
	if name == "" {
		return
	}
	e.At, e.Test = time.Now(), t.Name()
	line, err := json.Marshal(e)
	if err != nil {
		t.Error(err)
		return
	}
	eventLog.Lock()
	defer eventLog.Unlock()
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Error(err)
		return
	}
	defer file.Close()
	if _, err := file.Write(append(line, '\n')); err != nil {
		t.Error(err)
	}
}

// LogFault records in the event log of integration/faults that a fault has just been injected into target.
func LogFault(t *testing.T, fault, target string) {
	logEvent(t, event{Fault: fault, Target: target})
}

// CheckPromise records in the event log whether a promise was held, with figures that format and args describe. It
// fails the test if held is false.
func CheckPromise(t *testing.T, promise string, held bool, format string, args ...any) {
	t.Helper()
	figures := fmt.Sprintf(format, args...)
	logEvent(t, event{Promise: promise, Held: held, Figures: figures})
	if !held {
		t.Errorf("%s was not held: %s", promise, figures)
	}
}
