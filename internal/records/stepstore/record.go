package stepstore

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// nameHeader holds a step's name, percent-encoded.
	nameHeader  = "Fairlead-Step"
	costHeader  = "Fairlead-Cost"
	untilHeader = "Fairlead-Until"
	// The records of signals have one of these bytes before their names. Neither is valid UTF-8, so no step can have
	// such a name.
	outcomeMark  = "\xff"
	deadlineMark = "\xfe"
)

// IDOf returns the text that identifies a step, or a record of a signal, within its job.
func IDOf(step api.Step) string { return hashOf(markedName(step)) }

func markedName(step api.Step) string {
	switch {
	case !step.Until.IsZero():
		return deadlineMark + step.Name
	case step.Signal:
		return outcomeMark + step.Name
	}
	return step.Name
}

func headerOf(step api.Step) nats.Header {
	h := wire.ExpectLast(0)
	h.Set(nameHeader, url.PathEscape(markedName(step)))
	if step.Cost != nil {
		h.Set(costHeader, strconv.FormatInt(*step.Cost, 10))
	}
	if !step.Until.IsZero() {
		h.Set(untilHeader, step.Until.UTC().Format(time.RFC3339Nano))
	}
	return h
}

func stepOf(m *wire.Stored) storedStep {
	name, _ := url.PathUnescape(m.Header.Get(nameHeader)) // cannot fail: headerOf has escaped it
	step := api.Step{Name: name, At: m.Time.UTC(), Value: m.Data}
	if strings.HasPrefix(name, outcomeMark) || strings.HasPrefix(name, deadlineMark) {
		step.Name, step.Signal = name[1:], true
		step.Until, _ = time.Parse(time.RFC3339Nano, m.Header.Get(untilHeader)) // an outcome has no such header
	}
	if cost, err := strconv.ParseInt(m.Header.Get(costHeader), 10, 64); err == nil {
		step.Cost = &cost
	}
	return storedStep{step, m.Seq}
}
