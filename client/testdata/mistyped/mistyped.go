// Package mistyped must fail to compile at exactly the lines that are marked as wrong.
package mistyped

import (
	"context"

	"github.com/fairlead/fairlead/client"
)

type doc struct{ Text string }

func use(ctx context.Context) (words int, title string) {
	count := client.DefineJob[doc, int]("docs", "count")

	count.Publish(ctx, doc{}, client.Message{})
	count.Publish(ctx, "text", client.Message{}) // wrong payload

	count.PublishBatch(ctx, []client.BatchJob[doc]{{Payload: doc{}}})
	count.PublishBatch(ctx, []client.BatchJob[string]{{Payload: "text"}}) // wrong payload

	count.Schedule(ctx, "daily", client.When{}, doc{}, client.Message{})
	count.Schedule(ctx, "daily", client.When{}, "text", client.Message{}) // wrong payload

	count.Handle(func(context.Context, *client.Message, doc) (int, error) { return 0, nil })
	count.Handle(func(context.Context, *client.Message, string) (int, error) { return 0, nil })  // wrong argument
	count.Handle(func(context.Context, *client.Message, doc) (string, error) { return "", nil }) // wrong output

	words, _ = count.Result(ctx, client.JobRef{})
	title, _ = count.Result(ctx, client.JobRef{}) // wrong result
	return words, title
}
