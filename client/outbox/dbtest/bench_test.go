package dbtest

import (
	"database/sql"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
)

const floodRows = 100_000

// In all benchmarks, both the database and the agent sync every write. Each takes its own samples, so use -benchtime 1x.
func onEachSyncedDatabase(b *testing.B, measure func(*testing.B, *database)) {
	for _, dialect := range []outbox.Dialect{outbox.Postgres, outbox.SQLite} {
		b.Run(string(dialect), func(b *testing.B) {
			measure(b, newDatabase(b, dialect, "--fsync=on"))
			b.ReportMetric(0, "ns/op")
		})
	}
}

// BenchmarkFlood measures how fast a full table drains, and how long a quiet tenant's row waits behind it. On PostgreSQL,
// it first lets the relay that moves one row in each transaction work on the same table.
func BenchmarkFlood(b *testing.B) {
	onEachSyncedDatabase(b, func(b *testing.B, d *database) {
		const slowRows = 2000
		a, slowRate := startAgent(b, "name: mail, fair_share: true"), 0.0
		if d.dialect == outbox.Postgres {
			d.flood(slowRows, "'loud'")
			d.exec("analyze outbox")
			began := time.Now()
			for err := error(nil); !errors.Is(err, sql.ErrNoRows); err = relayOneRow(b.Context(), d.DB, a.Client, func() {}) {
				check(b, err)
			}
			slowRate = slowRows / time.Since(began).Seconds()
			d.awaitRows(0)
		}
		d.flood(floodRows, "'loud'")
		startRelay(b, d.box(a.Client), d.DB)
		began := time.Now()
		commitAndAwait(b, d, a, "quiet")
		wait := time.Since(began).Seconds()
		b.ReportMetric(wait, "s-behind-flood")
		b.ReportMetric(floodRows/wait, "rows/s")
		if slowRate > 0 {
			b.ReportMetric(slowRate, "one-by-one-rows/s")
			b.ReportMetric(floodRows/wait/slowRate, "times-faster")
		}
	})
}

// BenchmarkLatency measures the time from a commit until a lookup finds the job.
func BenchmarkLatency(b *testing.B) {
	for _, beside := range []string{"nothing", "refused-tenant"} {
		b.Run(beside, func(b *testing.B) {
			onEachSyncedDatabase(b, func(b *testing.B, d *database) {
				a := startAgent(b, sharedQueue)
				if beside != "nothing" {
					fillShare(b, a)
					d.flood(floodRows, "'loud'")
				}
				startRelay(b, outbox.Outbox{Dialect: d.dialect, Client: a.Client, Logger: loggerTo(io.Discard)}, d.DB)
				random, waits := rand.New(rand.NewPCG(1, 2)), make([]time.Duration, 50)
				for i := range waits {
					time.Sleep(time.Duration(random.Int64N(int64(100 * time.Millisecond)))) // commits come at any time between two reads
					waits[i] = commitAndAwait(b, d, a, strconv.Itoa(i))
				}
				slices.Sort(waits)
				b.ReportMetric(float64(waits[len(waits)/2].Milliseconds()), "p50-ms")
				b.ReportMetric(float64(waits[len(waits)-1].Milliseconds()), "max-ms")
			})
		})
	}
}

// commitAndAwait commits a job with the given id, and returns how long the job then takes to appear.
func commitAndAwait(b *testing.B, d *database, a *agent, id string) time.Duration {
	d.commit(outbox.NewJob("mail", client.Message{Key: "quiet", ID: id, Data: []byte("{}")}))
	committed := time.Now()
	eventually(b, "the job exists", func() bool {
		_, err := a.Job(b.Context(), "mail", client.JobRef{ID: id, Key: new("quiet")})
		return err == nil
	})
	return time.Since(committed)
}
