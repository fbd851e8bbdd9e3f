package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
)

var postgres = postgresStatements("outbox")

// postgresStatements returns the SQL for the table with the given name, which is quoted as far as it needs to be.
func postgresStatements(name string) *statements {
	const hasID = `id = any (array(select json_array_elements_text($1::text::json)::uuid))`
	// The ids come first, so that a row which is skipped for its huge name is not loaded.
	waiting := `from ` + name + ` where due <= now()
		and id not in (select json_array_elements_text($3::text::json)::uuid)
		and queue not in (select json_array_elements_text($1::text::json))
		and queue || '/' || tenant not in (select json_array_elements_text($2::text::json))
		order by due`
	return &statements{
		name: name,
		// The clock may not advance between two rows, so each row adds a microsecond. Inserting a row takes longer than that,
		// so no row is due after the statement's end.
		insert: `insert into ` + name + ` (due, queue, tenant, payload, options)
			select statement_timestamp() + n * interval '1 microsecond', job->>0, job->>1, (job->>2)::jsonb, (job->>3)::jsonb
			from json_array_elements($1::text::json) with ordinality as jobs (job, n)`,
		// The first half locks no row. It makes the poll fail wherever a claim would, such as on a replica.
		poll: `select exists (select payload, options from ` + name + ` limit 0 for update) or (select true ` + waiting + ` limit 1) is not null`,
		// The query starts at the oldest row each time, because a transaction can commit after others that wrote later. The row
		// locks keep out relays of other kinds. PostgreSQL evaluates "sized" only as far as it is read, so the last limit
		// spares it from loading the payloads that do not fit. A row that is too large for any job has null in place of its
		// texts. "offset 0" makes PostgreSQL measure each row only once.
		oldest: fmt.Sprintf(`with oldest as (
				select id, queue, tenant, payload, options %[1]s limit $5::bigint for update skip locked
			), measured as (
				select *, coalesce(%[2]s + %[3]s, $4::bigint) as bytes from oldest offset 0
			), sized as (
				select *, row_number() over earlier as n, sum(bytes) over earlier as total
				from measured window earlier as (rows unbounded preceding)
			)
			select id::text, substr(queue, 1, %[5]d), substr(tenant, 1, %[5]d),
				case when bytes < $4::bigint then payload::text end, case when bytes < $4::bigint then options::text end
			from sized limit (select n from sized where total >= %[4]d limit 1)`,
			waiting, textBytes("payload"), textBytes("options"), maxBatchBytes, maxNameLength),
		sized:  true,
		delete: `delete from ` + name + ` where ` + hasID,
		park:   `update ` + name + ` set due = ` + parkedTime + ` where ` + hasID,
		stays:  `select exists (select from ` + name + ` where due <> ` + parkedTime + ` and ` + hasID + `)`,
		stats:  `select count(*), coalesce(extract(epoch from clock_timestamp()) - extract(epoch from min(due)), 0)::float8 from ` + name,
		claim:  claimByLock,
	}
}

// release returns conn to its pool, or closes it after an error. The next connection resolves the host's name again, and so
// finds the new primary after a failover.
func release(conn *sql.Conn, err error) {
	if err != nil && !errors.Is(err, errBusy) && !errors.Is(err, context.Canceled) {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // returns that error
	}
	_ = conn.Close() // fails only if the connection is closed already
}

// withConn calls use with a connection, and releases that. A connection of SQLite stays open, because it may hold the database.
func (t *table) withConn(ctx context.Context, use func(*sql.Conn) error) error {
	conn, err := t.db.Conn(ctx)
	if err != nil {
		return err
	}
	if err = use(conn); t.statements == &sqlite {
		release(conn, nil)
	} else {
		release(conn, err)
	}
	return err
}

// lockOutbox takes a lock that ends with the transaction. Its first key is arbitrary, and its second tells the outboxes
// of different schemas apart. The timeout ends the transaction of a relay that has frozen or lost its network. The other
// settings keep the plans on the indexes, because the table's size changes faster than its statistics.
const lockOutbox = `select pg_try_advisory_xact_lock(1179402050, $1::text::regclass::oid::int) from (select
	set_config('idle_in_transaction_session_timeout', '30s', true),
	set_config('enable_seqscan', 'off', true), set_config('enable_sort', 'off', true), set_config('jit', 'off', true)) as settings`

// lock is a claim on PostgreSQL: an open transaction that holds an advisory lock.
type lock struct {
	*table
	conn *sql.Conn
	tx   *sql.Tx
	end  context.CancelFunc // interrupts tx
}

func claimByLock(ctx context.Context, t *table, skip *skipList) (claim, []row, error) {
	conn, err := t.db.Conn(ctx)
	if err != nil {
		return nil, nil, err
	}
	var found bool
	if err := conn.QueryRowContext(ctx, t.poll, skip.arguments()...).Scan(&found); err != nil || !found {
		release(conn, err)
		return nil, nil, err
	}
	// The transaction outlives ctx, so that a relay that stops can still delete what it has published. It reads committed
	// rows whatever the database's default is, so that it sees the deletes of the lock's previous holder.
	held, end := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, end)
	defer detach()
	l := &lock{table: t, conn: conn, end: end}
	var batch []row
	if l.tx, err = conn.BeginTx(held, &sql.TxOptions{Isolation: sql.LevelReadCommitted}); err == nil {
		if batch, err = l.lockAndRead(ctx, skip); err == nil && len(batch) > 0 && detach() {
			return l, batch, nil
		}
		// The transaction has changed nothing. Monitors count each rollback as a failure, so the relay commits.
		if err == nil || errors.Is(err, errBusy) {
			err = cmp.Or(l.tx.Commit(), err)
		} else {
			_ = l.tx.Rollback() // err is the cause
		}
	}
	l.close(err)
	return nil, nil, cmp.Or(err, ctx.Err())
}

func (l *lock) lockAndRead(ctx context.Context, skip *skipList) ([]row, error) {
	var locked bool
	if err := l.tx.QueryRowContext(ctx, lockOutbox, l.name).Scan(&locked); err != nil {
		return nil, err
	}
	if !locked {
		return nil, errBusy
	}
	return l.read(ctx, l.tx, skip)
}

// renew has nothing to do, because a batch is published within the timeout of lockOutbox.
func (*lock) renew(context.Context) error { return nil }

func (l *lock) finish(ctx context.Context, ids []string) (err error) {
	defer func() { l.close(err) }()
	defer context.AfterFunc(ctx, l.end)()
	return l.remove(ctx, l.tx, ids)
}

func (l *lock) close(err error) {
	l.end()
	release(l.conn, err)
}
