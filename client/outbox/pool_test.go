package outbox

import (
	"context"
	"database/sql"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/expect"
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

func TestOnlyAPoolIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		tx   Tx
		want error
	}{
		"database/sql":          {sqlDB{}, errPool},
		"GORM":                  {gormPreparedDB{}, errPool},
		"pgx":                   {Pgx(poolOfPgxDriver{}), errPool},
		"a transaction of GORM": {gormPreparedTx{}, nil},
		"a connection":          {connection{}, nil},
		"a connection of pgx":   {Pgx(connection{}), nil},
	} {
		expect.Equal(t, name, Outbox{Dialect: Postgres}.Publish(t.Context(), c.tx, NewJob("mail", client.Message{Data: []byte("1")})), c.want)
	}
}
