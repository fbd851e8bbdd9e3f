// Command typed publishes a typed job, runs it, and prints its result.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/fairlead/fairlead/client"
)

type invoice struct {
	Number string `json:"number"`
}

// Validate runs in the publisher and again in the worker.
func (i invoice) Validate() error {
	if i.Number == "" {
		return errors.New("the invoice has no number")
	}
	return nil
}

type document struct {
	File string `json:"file"`
}

// renderJob ties a queue and a kind to both types. In an app, publishers and workers import it from one package.
var renderJob = client.DefineJob[invoice, document]("invoices", "render")

func render(_ context.Context, m *client.Message, in invoice) (document, error) {
	return document{File: m.Key + "-" + in.Number + ".pdf"}, nil
}

func run(ctx context.Context) error {
	_, err := renderJob.Publish(ctx, invoice{}, client.Message{Key: "acme"})
	fmt.Println("refused without a number:", errors.Is(err, client.ErrInvalidPayload))

	stored, err := renderJob.Publish(ctx, invoice{Number: "17"}, client.Message{Key: "acme"})
	if err != nil {
		return err
	}
	// A real worker omits UntilEmpty, and runs until its context ends.
	if err := client.Work(ctx, renderJob.Queue(), 10, renderJob.Handle(render), client.UntilEmpty()); err != nil {
		return err
	}
	result, err := renderJob.Result(ctx, client.JobRef{Seq: stored.Seq})
	if err != nil {
		return err
	}
	fmt.Println("rendered", result.File)
	return nil
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}
