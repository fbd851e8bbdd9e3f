package outbox_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// The tests in the module dbtest run this package on real databases.

// countingTx has the method of a pgx.Tx.
type countingTx struct {
	statements int
	err        error
}

func (tx *countingTx) Exec(context.Context, string, ...any) (struct{}, error) {
	tx.statements++
	return struct{}{}, tx.err
}

func (r Receipt) Validate() error {
	if r.Order == 0 {
		return errors.New("the order is missing")
	}
	return nil
}

func TestPublishWritesAllJobsInOneStatementOrNone(t *testing.T) {
	box, tx := outbox.Outbox{Dialect: outbox.Postgres}, new(countingTx)
	good := outbox.NewTypedJob(sendReceipt, Receipt{Order: 1}, client.Message{})
	for cause, bad := range map[string]outbox.Job{
		"the order is missing":  outbox.NewTypedJob(sendReceipt, Receipt{}, client.Message{}),
		"leave them empty":      outbox.NewTypedJob(sendReceipt, Receipt{Order: 1}, client.Message{Kind: "other"}),
		"not JSON":              outbox.NewJob("mail", client.Message{Data: []byte("text")}),
		"use {}":                outbox.NewJob("mail", client.Message{}),
		"the limit is 67108864": outbox.NewJob("mail", client.Message{Data: make([]byte, 64<<20+1)}),
		"NUL":                   outbox.NewJob("mail", client.Message{Data: []byte("1"), Lock: "a\x00"}),
		"queue's name":          {},
	} {
		err := box.Publish(t.Context(), outbox.Pgx(tx), good, bad)
		if err == nil || !strings.HasPrefix(err.Error(), "outbox: job 2 of 2: ") || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want an error about job 2 with %q", err, cause)
		}
		expect.Equal(t, "whether the error is ErrInvalidPayload", errors.Is(err, client.ErrInvalidPayload), cause == "the order is missing")
	}
	expect.Equal(t, "the error without jobs", box.Publish(t.Context(), outbox.Pgx(tx)), nil)
	expect.Equal(t, "statements so far", tx.statements, 0)

	tx.err = errors.New("the table is missing")
	expect.Equal(t, "whether the database's error is wrapped", errors.Is(box.Publish(t.Context(), outbox.Pgx(tx), good, good), tx.err), true)
	expect.Equal(t, "statements for two jobs", tx.statements, 1)
}

func TestAnInvalidSetupIsAnError(t *testing.T) {
	ctx, valid := t.Context(), outbox.Outbox{Dialect: outbox.SQLite}
	t.Setenv("FAIRLEAD_SOCKET", "http://localhost")
	_, statsErr := outbox.Outbox{}.Stats(ctx, nil)
	_, onceErr := outbox.Outbox{Dialect: "mysql"}.RelayOnce(ctx, nil)
	for _, c := range []struct {
		err   error
		cause string
	}{
		{outbox.Outbox{}.Publish(ctx, nil), "set Dialect"},
		{outbox.Outbox{}.Relay(ctx, nil), "set Dialect"},
		{statsErr, "set Dialect"},
		{onceErr, `"mysql"`},
		{valid.Relay(ctx, nil), "the database is nil"},
		{valid.Relay(ctx, new(sql.DB)), "http://localhost"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.cause) {
			t.Errorf("got %v, want an error with %q", c.err, c.cause)
		}
	}
}
