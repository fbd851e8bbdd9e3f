// Package postgres opens the database of the agent's outbox. It is the only package that imports a driver, so that a
// program which imports the agent or the client links none.
//
// # Guarantees
//
//   - The pool has one connection at most, and prepares no named statement. It therefore works through a pooler.
//   - No connection is checked less than its URL and the variables of libpq demand.
//   - No error or warning contains the URL, or a part of its password.
//
// # Non-guarantees
//
//   - A message of the server, or about its certificate, can name the user, the database or the host.
package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/fairlead/fairlead/config"
)

const (
	// connectTimeout applies to each address, unless the URL has connect_timeout.
	connectTimeout = 10 * time.Second
	// connectionLife makes the relay follow a host name to a new primary, even if the old one stays up as a replica.
	connectionLife = 5 * time.Minute
	// pingAfter is how long a connection may rest without being tested. With pgx's default, each poll of an idle relay
	// would come with a ping.
	pingAfter = 3 * time.Second
)

// Database is the database that a URL names.
type Database struct {
	*sql.DB
	Schema  string   // of the parameter schema, or ""
	Ignored []string // the names of the parameters that the relay does not use
}

// Open returns a pool for a URL with the scheme postgresql. It does not connect. The caller must close the pool.
//
// A security parameter that cannot be honoured is no error here. It makes each attempt to connect fail instead.
func Open(url config.Secret) (Database, error) {
	normal, err := normalize(string(url))
	if err != nil {
		return Database{}, err
	}
	if _, err := normal.settings(); err != nil && !errors.As(err, new(securityError)) {
		return Database{}, err
	}
	db := sql.OpenDB(connector{normal})
	db.SetMaxOpenConns(1)
	db.SetConnMaxLifetime(connectionLife)
	return Database{DB: db, Schema: normal.schema, Ignored: normal.ignored}, nil
}

// settings returns the settings of a connection. As libpq does, it reads the password file and the certificates each time.
func (u *normalURL) settings() (*pgx.ConnConfig, error) {
	settings, err := pgx.ParseConfig(u.withParameters(u.translateTLS()))
	if err != nil {
		return nil, describeParseError(err)
	}
	settings.DefaultQueryExecMode = pgx.QueryExecModeExec
	settings.ConnectTimeout = cmp.Or(settings.ConnectTimeout, connectTimeout)
	settings.RuntimeParams["application_name"] = cmp.Or(settings.RuntimeParams["application_name"], "fairlead")
	settings.RuntimeParams["client_encoding"] = "UTF8" // whatever the database's encoding is
	return settings, u.enforceSecurity(&settings.Config)
}

// describeParseError returns an error without the URL, which pgx quotes. The details of a syntax error quote a part of
// the URL too, so they are left out. Other details concern one parameter, such as sslmode.
func describeParseError(err error) error {
	if failure, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		bare := *failure
		bare.ConnString = ""
		if cause, ok := strings.CutPrefix(bare.Error(), "cannot parse ``: "); ok && !strings.HasPrefix(cause, "failed to parse") {
			if concernsSecurity.MatchString(cause) {
				return securityError("the relay cannot honour the settings for security: " + cause)
			}
			return fmt.Errorf("the URL cannot be used: %s", cause)
		}
	}
	return errors.New("the URL cannot be read: in its user and password, write % as %25 and a space as %20")
}

// connector keeps the parts of the URL out of the errors of a connection attempt.
type connector struct{ url *normalURL }

func (connector) Driver() driver.Driver { return stdlib.GetDefaultDriver() }

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	settings, err := c.url.settings()
	if err != nil {
		return nil, err
	}
	shouldPing := stdlib.OptionShouldPing(func(_ context.Context, p stdlib.ShouldPingParams) bool { return p.IdleDuration > pingAfter })
	conn, err := stdlib.GetConnector(*settings, shouldPing).Connect(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot connect: %w", causeOf(err))
	}
	return conn, nil
}

// causeOf returns the reason for which a connection attempt has failed. pgx tries each address with and without TLS, and
// reports all results together with the user, the database and the addresses.
func causeOf(err error) error {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("the database's host name cannot be resolved: %s", lookup.Err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("the database does not answer in time")
	}
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "dial" {
		return fmt.Errorf("the database is down, or has another address (%w)", network.Err)
	}
	if attempt, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		return attempt.Unwrap()
	}
	return err
}
