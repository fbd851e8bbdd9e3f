// Command relay relays the outbox of a PostgreSQL database once. A test builds it with the package of an earlier release.
package main

import (
	"context"
	"database/sql"
	"log"
	"os"

	_ "github.com/lib/pq"

	"github.com/fairlead/fairlead/client/outbox"
)

func main() {
	db, err := sql.Open("postgres", os.Args[1])
	if err == nil {
		_, err = outbox.Outbox{Dialect: outbox.Postgres}.RelayOnce(context.Background(), db)
	}
	if err != nil {
		log.Fatal(err)
	}
}
