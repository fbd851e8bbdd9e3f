package dbtest_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"path/filepath"

	_ "modernc.org/sqlite"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/client/outbox"
)

type Receipt struct {
	Order int `json:"order"`
}

var sendReceipt = client.DefineJob[Receipt, struct{}]("default", "email")

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// An app's test relays once, and then finds its jobs on the fake agent.
func Example() {
	ctx, dir := context.Background(), must(os.MkdirTemp("", "shop"))
	defer os.RemoveAll(dir)
	fake := must(clienttest.Start(filepath.Join(dir, "agent.sock")))
	defer fake.Stop()
	db := must(sql.Open("sqlite", filepath.Join(dir, "shop.db")))
	defer db.Close()
	must(db.Exec(outbox.SQLiteSchema))
	box := outbox.Outbox{Dialect: outbox.SQLite, Client: client.New(fake.Socket)}

	for order, end := range []func(*sql.Tx) error{(*sql.Tx).Rollback, (*sql.Tx).Commit} {
		tx := must(db.Begin())
		if err := box.Publish(ctx, tx, outbox.NewTypedJob(sendReceipt, Receipt{17 + order}, client.Message{Key: "acme"})); err != nil {
			log.Fatal(err)
		}
		if err := end(tx); err != nil {
			log.Fatal(err)
		}
	}

	fmt.Println("published:", must(box.RelayOnce(ctx, db)))
	for _, job := range must(box.Client.Pull(ctx, client.PullRequest{Capsule: "default", Max: 10})).Deliveries {
		fmt.Println(job.Key, job.Kind, string(job.Payload()))
	}
	// Output:
	// published: 1
	// acme email {"order":18}
}
