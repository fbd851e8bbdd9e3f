// Goworker is the Go worker of the benchmarks as a program, which build-release also builds with an earlier client.
//
// "goworker send SOCKET" publishes instead. It prints "ready", and then publishes each line of its input at once, without
// waiting for earlier lines. A line has a tenant, a space and a payload. For each, it prints the job's number and the Unix
// microseconds at which the publish began.
//
// "goworker call SOCKET N" prints "ready", and reads such lines up to an empty one. Then each of N callers publishes one
// job after another. For each job, it prints the number and the Unix microseconds at which the job was confirmed.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/benchworker"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "send":
		err = send(context.Background(), args[1])
	case len(args) == 3 && args[0] == "call":
		err = call(context.Background(), args[1], args[2])
	default:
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
		line := lines.Text()
		publishes.Go(func() error {
			began := time.Now()
			number, err := publish(ctx, app, line)
			fmt.Println(number, began.UnixMicro())
			return err
		})
	}
	return errors.Join(publishes.Wait(), lines.Err())
}

func call(ctx context.Context, socket, count string) error {
	callers, err := strconv.Atoi(count)
	if err != nil {
		return err
	}
	app := client.New(socket)
	defer app.Close()
	fmt.Println("ready")
	var jobs []string
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() && lines.Text() != "" {
		jobs = append(jobs, lines.Text())
	}
	reports := make([]string, len(jobs))
	publishes, ctx := errgroup.WithContext(ctx)
	for caller := range callers {
		publishes.Go(func() error {
			for i := caller; i < len(jobs); i += callers {
				number, err := publish(ctx, app, jobs[i])
				if err != nil {
					return err
				}
				reports[i] = fmt.Sprintln(number, time.Now().UnixMicro())
			}
			return nil
		})
	}
	err = publishes.Wait()
	fmt.Print(strings.Join(reports, ""))
	return errors.Join(err, lines.Err())
}

// publish publishes a line of the input, and returns the job's number.
func publish(ctx context.Context, app *client.Client, line string) (string, error) {
	tenant, payload, _ := strings.Cut(line, " ")
	number, _, _ := strings.Cut(payload, " ")
	_, err := app.Publish(ctx, "default", client.Message{Key: tenant, Data: []byte(payload)})
	return number, err
}
