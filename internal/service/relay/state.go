package relay

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/relaywatch"
)

const (
	// stuckAge is how long a row may wait before the status warns.
	stuckAge = 5 * time.Minute
	// safeWindow is the dedup_window below which an ordinary outage can double a job.
	safeWindow = time.Hour
	// logInterval is the time between two log lines about the same failure.
	logInterval = time.Minute
	// refusalLife is how long a refusal explains a waiting row. The relay reports it again each minute while it lasts.
	refusalLife = 2 * time.Minute
)

// state collects the results of the relay and of the measurements. It decides what the log and the status say.
type state struct {
	log        hclog.Logger
	definition func(queue string) (config.Queue, bool)

	// Only recordRound uses these.
	logged      string // the last failure in the log
	loggedAt    time.Time
	saidWorking bool            // the log's last word is that the relay works
	warnedOf    map[string]bool // the queues whose dedup_window has had its warning

	securityLogged string // the last warning about row-level security; only recordSize uses it

	mu         sync.Mutex
	tried      bool   // a round has ended
	failure    string // of the last round
	relayed    uint64
	duplicates uint64
	undeleted  int64  // published rows that stay in the table
	refusal    string // the last one
	refusedAt  time.Time
	size       *size  // nil until it is known, and after a measurement has failed
	unmeasured string // why the last measurement has failed
}

func newState(log hclog.Logger, definition func(queue string) (config.Queue, bool)) *state {
	return &state{log: log, definition: definition, warnedOf: map[string]bool{}}
}

// recordRound notes and logs the result of a round. Calls must not overlap.
func (s *state) recordRound(now time.Time, round relaywatch.Round) {
	failure := explain(round.Err)
	s.logFailure(now, failure)
	for queue := range round.Published { // order does not matter: the queues are independent
		s.warnOfWindow(queue)
	}
	for _, r := range round.Refusals {
		s.log.Error("a row stays in the outbox, and will be tried again", "id", r.ID, "queue", r.Queue, "key", r.Tenant, "error", r.Err)
	}
	for _, d := range round.Dropped {
		s.log.Warn(relaywatch.DroppedMessage, "id", d.ID, "queue", d.Queue, "key", d.Tenant, "job_id", d.JobID, "kind", d.Kind)
	}
	if round.Undeleted > 0 && s.undeleted == 0 { // only this method writes it
		s.log.Warn(relaywatch.DescribeUndeleted(round.Undeleted))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tried, s.failure, s.undeleted = true, failure, round.Undeleted
	s.duplicates += uint64(round.Duplicates)
	for _, rows := range round.Published {
		s.relayed += uint64(rows)
	}
	if len(round.Refusals) > 0 {
		s.refusal, s.refusedAt = describeRefusal(round.Refusals[0]), now
	}
}

// logFailure logs that the relay has failed, or that it works if failure is "".
func (s *state) logFailure(now time.Time, failure string) {
	switch {
	case failure == "" && !s.saidWorking:
		s.saidWorking = true
		s.log.Info("the outbox's relay is working")
	case failure != "" && (failure != s.logged || now.Sub(s.loggedAt) >= logInterval):
		s.saidWorking, s.logged, s.loggedAt = false, failure, now
		s.log.Error("the outbox's relay cannot use the database, and keeps trying", "error", failure)
	}
}

func (s *state) warnOfWindow(queue string) {
	if q, ok := s.definition(queue); ok && q.DedupWindow < safeWindow && !s.warnedOf[queue] {
		s.warnedOf[queue] = true
		s.log.Warn("an outage beyond this queue's dedup_window can turn one row of the outbox into two jobs: set dedup_window to 1h or more",
			"queue", queue, "dedup_window", q.DedupWindow.String())
	}
}

// recordSize notes the result of a measurement. Calls must not overlap.
func (s *state) recordSize(measured size, err error) {
	if warning := measured.security.warning; err == nil && warning != s.securityLogged {
		if s.securityLogged = warning; warning != "" {
			s.log.Warn(warning)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.size, s.unmeasured = &measured, explain(err)
	if err != nil {
		s.size = nil
	}
}

// describe returns the status and its warnings.
func (s *state) describe(now time.Time) (status *api.OutboxStatus, warnings []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	status = &api.OutboxStatus{Error: cmp.Or(s.failure, s.unmeasured), Relayed: s.relayed, Duplicates: s.duplicates}
	if s.size != nil && s.size.security.hidesAll {
		status.Error = cmp.Or(status.Error, s.size.security.warning)
	}
	status.Working = s.tried && status.Error == ""
	if status.Error != "" {
		warnings = append(warnings, "outbox: the relay cannot use the database, and keeps trying: "+status.Error)
	}
	if s.undeleted > 0 {
		warnings = append(warnings, "outbox: "+relaywatch.DescribeUndeleted(s.undeleted))
	}
	if s.size == nil {
		return status, warnings
	}
	if security := s.size.security; security.warning != "" && !security.hidesAll {
		warnings = append(warnings, "outbox: "+security.warning)
	}
	status.Table = s.size.table
	status.Rows, status.RowsEstimated, status.OldestAgeSeconds = new(s.size.rows), s.size.estimated, s.size.oldestAge.Seconds()
	if s.size.oldestAge >= stuckAge {
		warning := fmt.Sprintf("outbox: a row has waited %v to become a job", s.size.oldestAge.Truncate(time.Second))
		if now.Sub(s.refusedAt) < refusalLife {
			warning += "; " + s.refusal
		}
		warnings = append(warnings, warning)
	}
	return status, warnings
}

// describeRefusal names a refused row and the error's code. The error's text stays in the log, because it can quote the
// row, and every user of the socket can read the status.
func describeRefusal(r relaywatch.Refusal) string {
	cause := "no answer"
	if answer, ok := errors.AsType[*api.Error](r.Err); ok {
		cause = string(answer.Code)
	}
	return fmt.Sprintf("row %s for queue %.64q was not published (%s), and the log has the details", r.ID, r.Queue, cause)
}

// remedies says what to do about an error of PostgreSQL, by its SQLSTATE. For a missing table, see [Table.diagnose].
var remedies = map[string]string{
	"42703": `the table outbox is not the one from "fairlead outbox schema"`,
	"42501": "grant the relay's role SELECT, UPDATE and DELETE on the table outbox, and USAGE on its schema",
	"25006": "point outbox.url at the primary, and not at a replica",
}

// explain returns the text of an error of the database on one line, with its remedy. It returns "" for nil.
func explain(err error) string {
	if err == nil {
		return ""
	}
	text := strings.Join(strings.Fields(err.Error()), " ")
	if coded, ok := errors.AsType[sqlError](err); ok && remedies[coded.SQLState()] != "" {
		text += ": " + remedies[coded.SQLState()]
	}
	return text
}

// sqlError is an error of PostgreSQL, as pgx and pq return it.
type sqlError interface {
	error
	SQLState() string
}
