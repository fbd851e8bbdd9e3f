package outbox

import (
	"context"
	"database/sql"
	"errors"
	"time"
)

// Row-level security and triggers can make a delete skip rows without an error. A relay parks such a row: it moves the row's
// time so far ahead that no relay of any version publishes it again. It deletes parked rows once the database allows that.

// parkedTime is the column due of a parked row. It is not infinity, with which an operator might put a row off.
const parkedTime = `'9999-09-09 09:09:09+00'::timestamptz`

// errRowsStay means that published rows could be neither deleted nor parked.
var errRowsStay = errors.New("the database keeps them without an error: look for a trigger, a rule or row-level security on the table")

// parkedRows is what a relay knows about the parked rows of its table.
type parkedRows struct {
	count     int64
	countedAt time.Time // zero at the start, and after the relay has parked a row
}

// deleteOrPark deletes the rows with the given ids within tx, and parks those that stay.
func (t *table) deleteOrPark(ctx context.Context, tx *sql.Tx, ids []string) error {
	list := jsonArray(ids)
	result, err := tx.ExecContext(ctx, t.delete, list)
	if err != nil || t.park == "" {
		return err
	}
	if deleted, err := result.RowsAffected(); err == nil && deleted == int64(len(ids)) {
		return nil
	}
	if _, err := tx.ExecContext(ctx, t.park, list); err != nil {
		return err
	}
	t.parked.countedAt = time.Time{}
	var stays bool
	if err := tx.QueryRowContext(ctx, t.stays, list).Scan(&stays); err != nil || !stays {
		return err
	}
	return errRowsStay
}

// sweepParked deletes the parked rows, and counts those that stay. It sends nothing if it knows of none, or has tried within
// longHold.
func (t *table) sweepParked(ctx context.Context) error {
	p := &t.parked
	if t.park == "" || !p.countedAt.IsZero() && (p.count == 0 || time.Since(p.countedAt) < longHold) {
		return nil
	}
	return t.withConn(ctx, func(conn *sql.Conn) error {
		rows := ` from ` + t.name + ` where due = ` + parkedTime
		if err := conn.QueryRowContext(ctx, `select count(*)`+rows).Scan(&p.count); err != nil {
			return err
		}
		if p.count > 0 {
			result, err := conn.ExecContext(ctx, `delete`+rows)
			if err != nil {
				return err
			}
			deleted, _ := result.RowsAffected() // without that number, the next sweep counts again
			p.count = max(p.count-deleted, 0)
		}
		p.countedAt = time.Now()
		return nil
	})
}
