package outbox_test

import (
	"context"
	"database/sql"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
)

type Receipt struct {
	Order int `json:"order"`
}

var (
	sendReceipt = client.DefineJob[Receipt, struct{}]("receipts", "email")
	box         = outbox.Outbox{Dialect: outbox.Postgres}
)

func placeOrder(ctx context.Context, db *sql.DB, order int) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, "insert into orders (id) values ($1)", order); err != nil {
		return err
	}
	if err := box.Publish(ctx, tx, outbox.NewTypedJob(sendReceipt, Receipt{order}, client.Message{Key: "acme"})); err != nil {
		return err
	}
	return tx.Commit()
}

// This program needs the import of a driver, such as github.com/jackc/pgx/v5/stdlib. The folder dbtest has an example that
// runs by itself, on SQLite and the fake agent.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	if err := placeOrder(ctx, db, 17); err != nil {
		log.Fatal(err)
	}
	if err := box.Relay(ctx, db); err != nil {
		log.Fatal(err)
	}
}
