package relay

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/relaywatch"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// The tests in client/outbox/dbtest run the whole service on a real database.

var began = time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)

// newTestState returns a state whose queues are named after their dedup_window, and its log.
func newTestState() (*state, *strings.Builder) {
	log := new(strings.Builder)
	return newState(hclog.New(&hclog.LoggerOptions{Output: log}), func(queue string) (config.Queue, bool) {
		window, err := time.ParseDuration(queue)
		return config.Queue{DedupWindow: window}, err == nil
	}), log
}

func TestAFailureIsLoggedOnceAMinuteAndEndsWithTheNextRound(t *testing.T) {
	s, log := newTestState()
	status, warnings := s.describe(began)
	expect.Equal(t, "the status before the first round", []any{*status, len(warnings)}, []any{api.OutboxStatus{}, 0})
	for second := range 121 {
		s.recordRound(began.Add(time.Duration(second)*time.Second), relaywatch.Round{Err: errors.New("it is\n\tdown")})
	}
	expect.Equal(t, "errors in the log", strings.Count(log.String(), "[ERROR]"), 3)
	status, warnings = s.describe(began)
	expect.Equal(t, "the status", *status, api.OutboxStatus{Error: "it is down"})
	expect.Equal(t, "the warnings", warnings, []string{"outbox: the relay cannot use the database, and keeps trying: it is down"})

	for range 3 {
		s.recordRound(began.Add(3*time.Minute), relaywatch.Round{Published: map[string]int{"1h": 2, "2h": 1}})
	}
	expect.Equal(t, "lines about the recovery", strings.Count(log.String(), "is working"), 1)
	status, warnings = s.describe(began)
	expect.Equal(t, "the status after it", []any{*status, len(warnings)}, []any{api.OutboxStatus{Working: true, Relayed: 9}, 0})
}

func TestAShortDedupWindowGetsOneWarning(t *testing.T) {
	s, log := newTestState()
	for range 3 {
		s.recordRound(began, relaywatch.Round{Published: map[string]int{"59m59s": 1, "1h": 1, "unknown": 1}})
	}
	expect.Equal(t, "warnings", strings.Count(log.String(), "[WARN]"), 1)
	expect.Equal(t, "whether it names the queue", strings.Contains(log.String(), "queue=59m59s"), true)
}

func TestARowThatHasWaitedFiveMinutesIsAWarning(t *testing.T) {
	s, _ := newTestState()
	refusal := relaywatch.Refusal{ID: "17", Queue: "mail", Err: &api.Error{Code: api.CodeBadRequest, Message: "it quotes the row"}}
	s.recordRound(began, relaywatch.Round{Refusals: []relaywatch.Refusal{refusal}})
	for _, c := range []struct {
		age, sinceRefusal time.Duration
		want              string
	}{
		{5*time.Minute - 1, 0, "[]"},
		{5 * time.Minute, 0, `[outbox: a row has waited 5m0s to become a job; row 17 for queue "mail" was not published (bad_request), and the log has the details]`},
		{time.Hour, 2 * time.Minute, "[outbox: a row has waited 1h0m0s to become a job]"},
	} {
		s.recordSize(size{rows: 1, oldestAge: c.age}, nil)
		_, warnings := s.describe(began.Add(c.sinceRefusal))
		expect.Equal(t, "the warnings", fmt.Sprint(warnings), c.want)
	}
	s.recordSize(size{}, errors.New("it is down"))
	status, _ := s.describe(began)
	expect.Equal(t, "the status without a measurement", *status, api.OutboxStatus{Error: "it is down"})
}
