package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// PostgresSchema creates the table on PostgreSQL. A program in any language can publish a job by inserting a row. The
// column options holds the fields of a line of a batch. A relay leaves a row alone until the time in due.
const PostgresSchema = `create table outbox (
  id      uuid primary key default gen_random_uuid(),
  due     timestamptz not null default clock_timestamp(),
  queue   text not null,
  tenant  text not null,
  payload jsonb not null,
  options jsonb not null default '{}' -- any options of publish
);
create index on outbox (due);
`

// SQLiteSchema creates the table on SQLite, and a second table that says which relay is at work.
//
// The relay writes to the database too, so give all connections a busy timeout, and let transactions begin as immediate.
const SQLiteSchema = `create table outbox (
  seq     integer primary key,
  id      text not null unique default (lower(hex(randomblob(16)))),
  created text not null default (strftime('%Y-%m-%d %H:%M:%f', 'now')),
  queue   text not null,
  tenant  text not null,
  payload text not null,
  options text not null default '{}' -- any options of publish
) strict;
create table outbox_lease (
  id      integer primary key check (id = 1),
  holder  text not null,
  renewed real not null
) strict;
`

// A batch ends with the row that reaches maxBatchBytes, so it holds any one row, and usually at most maxBatchRows.
const (
	maxBatchRows  = 1000
	minRowBytes   = 8 << 10
	maxBatchBytes = maxBatchRows * minRowBytes
)

// maxRowBytes returns the size beyond which no row can be a job of the largest payload, even if its options repeat the
// payload in base64.
func maxRowBytes(largestPayload int64) int64 { return 3*largestPayload + 1<<20 }

// A row whose queue or tenant has maxNameLength characters is refused, so a read cuts those columns there.
const maxNameLength = 1024

// statements holds the SQL of one dialect. Lists are passed as JSON text, which every driver can send.
type statements struct {
	insert string // takes a list of [queue, tenant, payload, options]
	oldest string // takes the queues, the tenants and the ids to skip, and returns the columns of a row
	sized  bool   // oldest also takes maxRowBytes, and the number of rows
	delete string // takes a list of ids
	stats  string // returns the number of rows, and the age of the oldest in seconds

	// Only PostgreSQL has these.
	name  string // the table's name in SQL
	poll  string // takes the lists of oldest, and returns whether that has a row
	park  string // takes a list of ids, and sets those rows aside as published
	stays string // takes a list of ids, and returns whether one of those rows would be published again

	// claim makes a relay the only one at work, and reads the oldest rows. It returns a nil claim if there is no row, and
	// errBusy if another relay is at work.
	claim func(ctx context.Context, t *table, skip *skipList) (claim, []row, error)
}

var sqlite = statements{
	insert: `insert into outbox (queue, tenant, payload, options)
		select value->>0, value->>1, value->>2, value->>3 from json_each(?) order by key`,
	oldest: fmt.Sprintf(`select id, substr(queue, 1, %[1]d), substr(tenant, 1, %[1]d), payload, options from outbox
		where queue not in (select value from json_each(?))
			and queue || '/' || tenant not in (select value from json_each(?))
			and id not in (select value from json_each(?))
		order by seq`, maxNameLength),
	// SQLite reuses the seq of a deleted row, so a relay that has lost its lease must not delete by seq.
	delete: `delete from outbox where id in (select value from json_each(?))`,
	stats:  `select count(*), coalesce((julianday('now') - julianday(min(created))) * 86400, 0) from outbox`,
	claim:  claimByLease,
}

// jsonArray encodes a list of strings, or of arrays of them.
func jsonArray[T string | [4]string](list []T) string {
	if len(list) == 0 {
		return "[]"
	}
	text, _ := json.Marshal(list) // strings can always be encoded
	return string(text)
}

// errBusy means that another relay is at work. Nothing was read.
var errBusy = errors.New("another relay is at work")

// A claim is a relay's right to publish one batch. It only saves work: if a relay loses its claim unawares, two relays
// send the same ids in the same order, and the agent stores each job once.
type claim interface {
	// renew keeps the claim from expiring. The relay calls it every renewInterval while it publishes.
	renew(ctx context.Context) error
	// finish deletes the rows with the given ids, and ends the claim.
	finish(ctx context.Context, ids []string) error
}

// table is the outbox in one database.
type table struct {
	*statements
	db     *sql.DB
	holder string // names this relay in a lease
	// largestPayload is the size of the largest job that the agent could accept. Reading a larger row would only take memory.
	largestPayload int64
	parked         parkedRows
}

// querier is a *sql.DB or a *sql.Tx.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// read returns the oldest rows that skip does not name, as far as they fit into a batch.
func (t *table) read(ctx context.Context, from querier, skip *skipList) (batch []row, err error) {
	args := skip.arguments()
	if t.sized {
		args = append(args, maxRowBytes(t.largestPayload), skip.maxRows())
	}
	rows, err := from.QueryContext(ctx, t.oldest, args...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for size := 0; size < maxBatchBytes && rows.Next(); {
		var r row
		if err := rows.Scan(&r.id, &r.queue, &r.tenant, &r.payload, &r.options); err != nil {
			return nil, err
		}
		r.oversized = r.payload == nil && r.options == nil
		batch = append(batch, r)
		size += r.sizeAmong(skip.maxRows())
	}
	return batch, rows.Err()
}

// remove deletes the rows with the given ids within tx, and ends tx.
func (t *table) remove(ctx context.Context, tx *sql.Tx, ids []string) error {
	if len(ids) > 0 {
		if err := t.deleteOrPark(ctx, tx, ids); err != nil {
			_ = tx.Rollback() // err is the cause
			return err
		}
	}
	return tx.Commit()
}

// A lease expires after leaseTime, unless its holder renews it.
const (
	renewInterval = time.Second
	leaseTime     = 3 * renewInterval
)

// takeLease takes or renews the lease. A lease from the future has expired too, because the clock has stepped back.
const takeLease = `insert into outbox_lease (id, holder, renewed) values (1, ?, julianday('now'))
	on conflict (id) do update set holder = excluded.holder, renewed = excluded.renewed
	where holder = excluded.holder or abs(excluded.renewed - renewed) * 86400 > ?`

// lease is a claim on SQLite: a row of outbox_lease. An open transaction would block all of the app's writes.
type lease struct{ *table }

func claimByLease(ctx context.Context, t *table, skip *skipList) (claim, []row, error) {
	// Reading comes first, so that an idle relay writes nothing.
	batch, err := t.read(ctx, t.db, skip)
	if err != nil || len(batch) == 0 {
		return nil, nil, err
	}
	l := lease{t}
	if err := l.renew(ctx); err != nil {
		return nil, nil, err
	}
	if err := l.checkUnpublished(ctx, batch); err != nil {
		return nil, nil, cmp.Or(l.finish(ctx, nil), err)
	}
	return l, batch, nil
}

// checkUnpublished returns errBusy if the lease's previous holder has deleted rows of batch since they were read.
func (l lease) checkUnpublished(ctx context.Context, batch []row) error {
	ids := make([]string, len(batch))
	for i := range batch {
		ids[i] = batch[i].id
	}
	var left int
	err := l.db.QueryRowContext(ctx, `select count(*) from outbox where id in (select value from json_each(?))`, jsonArray(ids)).Scan(&left)
	if err == nil && left < len(batch) {
		return errBusy
	}
	return err
}

func (l lease) renew(ctx context.Context) error {
	result, err := l.db.ExecContext(ctx, takeLease, l.holder, leaseTime.Seconds())
	if err != nil {
		return err
	}
	changed, err := result.RowsAffected()
	if err == nil && changed == 0 {
		return errBusy
	}
	return err
}

func (l lease) finish(ctx context.Context, ids []string) error {
	tx, err := l.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, `delete from outbox_lease where holder = ?`, l.holder); err != nil {
		_ = tx.Rollback() // err is the cause
		return err
	}
	return l.remove(ctx, tx, ids)
}
