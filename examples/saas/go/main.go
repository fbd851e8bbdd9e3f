// Command go is the backend of a small SaaS. It plays the requests of two customers, and then works until it is stopped.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/client"
)

const concurrency = 10 // for each queue

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := playRequests(ctx); err != nil {
		return err
	}
	workers, ctx := errgroup.WithContext(ctx)
	for queue, kinds := range handlers() {
		workers.Go(func() error { return client.Work(ctx, queue, concurrency, kinds.Run) })
	}
	return workers.Wait()
}

// playRequests stands in for a web server.
func playRequests(ctx context.Context) error {
	err := errors.Join(
		setReportHour(ctx, "acme", 8, "Europe/Berlin"),
		setReportHour(ctx, "hobby", 18, "America/New_York"),
		requestExport(ctx, "acme", "doc-17", "pdf"),
		requestExport(ctx, "acme", "doc-17", "docx"),
		requestExport(ctx, "hobby", "doc-17", "pdf"),
		placeOrder(ctx, "acme", "order-1"),
		placeOrder(ctx, "hobby", "order-2"),
	)
	_, importErr := startImport(ctx, "acme", "import-1")
	return errors.Join(err, importErr)
}
