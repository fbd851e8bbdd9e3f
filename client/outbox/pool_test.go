package outbox

import (
	"context"
	"database/sql"
	"log/slog"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/expect"
)

// connection accepts every statement.
type connection struct{}

func (connection) ExecContext(context.Context, string, ...any) (sql.Result, error) { return nil, nil }
func (connection) Exec(context.Context, string, ...any) (struct{}, error)          { return struct{}{}, nil }

// These types have the methods of their namesakes that matter here.
type (
	sqlDB           struct{ *sql.DB }
	gormPreparedDB  struct{ connection }
	gormPreparedTx  struct{ gormPreparedDB }
	poolOfPgxDriver struct{ connection }
)

func (sqlDB) ExecContext(context.Context, string, ...any) (sql.Result, error) { return nil, nil }
func (gormPreparedDB) GetDBConn() (*sql.DB, error)                            { return nil, nil }
func (gormPreparedTx) Commit() error                                          { return nil }
func (poolOfPgxDriver) Reset()                                                {}
func (poolOfPgxDriver) Close()                                                {}

func TestAPoolGetsOneWarningForEachProcess(t *testing.T) {
	for name, c := range map[string]struct {
		tx       Tx
		warnings int
	}{
		"database/sql":          {sqlDB{}, 1},
		"GORM":                  {gormPreparedDB{}, 1},
		"pgx":                   {Pgx(poolOfPgxDriver{}), 1},
		"a transaction of GORM": {gormPreparedTx{}, 0},
		"a connection":          {connection{}, 0},
		"a connection of pgx":   {Pgx(connection{}), 0},
	} {
		poolReported.Store(false)
		var log strings.Builder
		for range 3 {
			box := Outbox{Dialect: Postgres, Logger: slog.New(slog.NewTextHandler(&log, nil))}
			expect.Equal(t, name+": the error", box.Publish(t.Context(), c.tx, NewJob("mail", client.Message{Data: []byte("1")})), nil)
		}
		expect.Equal(t, name+": warnings", strings.Count(log.String(), "level=WARN"), c.warnings)
	}
}
