package outbox

import (
	"context"
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/internal/base/relaywatch"
)

// reportBudget allows maxReports log lines in each reportInterval. The zero value is ready for use.
type reportBudget struct {
	since time.Time
	used  int
}

func (b *reportBudget) allow(now time.Time) bool {
	if now.Sub(b.since) >= reportInterval {
		*b = reportBudget{since: now}
	}
	b.used++
	return b.used <= maxReports
}

// roundLog logs the rounds of [Outbox.Relay].
type roundLog struct {
	*slog.Logger
	undeletedAt time.Time // when it last logged that rows cannot be deleted
}

// record logs a round, whose batch had the given number of refused rows.
func (l *roundLog) record(ctx context.Context, round *relaywatch.Round, refused int) {
	for _, f := range round.Refusals {
		l.ErrorContext(ctx, "outbox: a row stays in the table, and will be tried again",
			"id", f.ID, "queue", f.Queue, "key", f.Tenant, "error", f.Err, "refused_in_batch", refused)
	}
	for _, d := range round.Dropped {
		l.WarnContext(ctx, "outbox: "+relaywatch.DroppedMessage,
			"id", d.ID, "queue", d.Queue, "key", d.Tenant, "job_id", d.JobID, "kind", d.Kind, "dropped_in_batch", round.Duplicates)
	}
	if round.Undeleted > 0 && time.Since(l.undeletedAt) >= reportInterval {
		l.undeletedAt = time.Now()
		l.WarnContext(ctx, "outbox: "+relaywatch.DescribeUndeleted(round.Undeleted))
	}
	if round.Err != nil {
		l.ErrorContext(ctx, "outbox: the relay cannot use the database", "error", round.Err)
	}
}
