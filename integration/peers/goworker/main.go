// Goworker is the Go worker of the benchmarks as a program, which build-release also builds with an earlier client.
//
// "goworker send SOCKET" publishes instead. It prints "ready", and then publishes each line of its input at once, without
// waiting for earlier lines. A line has a tenant, a space and a payload. For each, it prints the job's number and the Unix
// microseconds at which the publish began.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/benchworker"
)

func main() {
	var err error
	if args := os.Args[1:]; len(args) == 2 && args[0] == "send" {
		err = send(context.Background(), args[1])
	} else {
		err = benchworker.Run(context.Background(), args, os.Stdin, os.Stdout)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func send(ctx context.Context, socket string) error {
	app := client.New(socket)
	defer app.Close()
	fmt.Println("ready")
	publishes, ctx := errgroup.WithContext(ctx)
	lines := bufio.NewScanner(os.Stdin)
	for ctx.Err() == nil && lines.Scan() {
		tenant, payload, _ := strings.Cut(lines.Text(), " ")
		publishes.Go(func() error {
			began := time.Now()
			_, err := app.Publish(ctx, "default", client.Message{Key: tenant, Data: []byte(payload)})
			number, _, _ := strings.Cut(payload, " ")
			fmt.Println(number, began.UnixMicro())
			return err
		})
	}
	return errors.Join(publishes.Wait(), lines.Err())
}
