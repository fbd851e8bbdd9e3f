package outbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"sync/atomic"
)

// poolReported is true once this process has warned that Publish got a pool.
var poolReported atomic.Bool

// warnOfPool logs a warning if tx is the first pool that Publish gets. A pool satisfies Tx, but commits each statement
// at once. That is no error, because an app may want it.
func (o Outbox) warnOfPool(ctx context.Context, tx Tx) {
	if isPool(tx) && !poolReported.Swap(true) {
		o.logger().WarnContext(ctx, "outbox: Publish got a connection pool instead of a transaction, so a rollback does not undo its jobs: "+
			"pass the transaction, which is tx.Statement.ConnPool in GORM, and tx.Tx in Bun")
	}
}

// isPool recognises pools by their methods, because this package imports no driver. A single connection is no pool: the
// app may have begun a transaction on it with SQL.
func isPool(tx any) bool {
	switch tx := tx.(type) {
	case pgxTx:
		return isPool(tx.adapted)
	case interface{ Commit() error }:
		return false
	case interface{ Driver() driver.Driver }, // a *sql.DB, or a type that embeds one
		interface{ GetDBConn() (*sql.DB, error) }, // GORM's pool with prepared statements
		pgxPool:
		return true
	}
	return false
}

// pgxPool has methods of a *pgxpool.Pool that pgx's connections and transactions lack.
type pgxPool interface {
	Reset()
	Close()
}
