package outbox

import (
	"database/sql"
	"database/sql/driver"
	"errors"
)

// errPool is returned for a pool, which satisfies Tx, but commits each statement at once. Nothing was written.
var errPool = errors.New("outbox: Publish got a connection pool, so a rollback would not undo its jobs: " +
	"pass the transaction, which is tx.Statement.ConnPool in GORM, and tx.Tx in Bun")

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
