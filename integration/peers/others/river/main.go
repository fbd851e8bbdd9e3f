// River is the client of River in "make peers-handlers".
//
//	river -url URL migrate            creates River's tables
//	river -url URL store              inserts its input in bulk
//	river -url URL send               publishes its input, like "goworker send"
//	river -url URL -count N call      publishes its input with N callers, like "goworker call"
//	river -url URL -count N work      works like goworker, with N handlers
//	river -url URL left               prints how many jobs are not completed
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/peers/others/trial"
)

// River's defaults are 100 ms and 1 s, which would leave handlers idle. The cooldown also spaces out the notifications
// of new jobs.
const (
	fetchCooldown     = river.FetchCooldownMin
	fetchPollInterval = 20 * time.Millisecond
)

type job struct {
	Payload string `json:"payload"`
}

// Kind implements [river.JobArgs].
func (job) Kind() string { return "benchmark" }

func main() {
	url := flag.String("url", "", "the database")
	count := flag.Int("count", 1, "how many handlers or callers run at once")
	flag.Parse()
	if *url == "" {
		log.Fatal("give -url")
	}
	if err := run(context.Background(), *url, flag.Arg(0), *count); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url, mode string, count int) error {
	connections, cooldown := 8, fetchCooldown
	if mode == "call" {
		// PostgreSQL commits the transactions that notify one at a time, so frequent notifications would slow the callers.
		connections, cooldown = count, river.FetchCooldownDefault
	}
	pool, err := pgxpool.New(ctx, fmt.Sprint(url, "&pool_max_conns=", connections, "&pool_min_conns=", connections))
	if err != nil {
		return err
	}
	defer pool.Close()
	driver := riverpgxv5.New(pool)
	client, err := river.NewClient(driver, &river.Config{FetchCooldown: cooldown})
	if err != nil {
		return err
	}
	insert := func(payload string) error {
		_, err := client.Insert(ctx, job{payload}, nil)
		return err
	}
	switch mode {
	case "migrate":
		migrator, err := rivermigrate.New(driver, nil)
		if err == nil {
			_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
		}
		return err
	case "store":
		return store(ctx, client, pool)
	case "send":
		return send(insert)
	case "call":
		return trial.Call(os.Stdin, os.Stdout, count, insert)
	case "work":
		return work(ctx, driver, count)
	case "left":
		var left int
		err := pool.QueryRow(ctx, "SELECT count(*) FROM river_job WHERE state <> 'completed'").Scan(&left)
		fmt.Println(left)
		return err
	default:
		return fmt.Errorf("there is no mode %q: use migrate, store, send, call, work or left", mode)
	}
}

// store inserts a backlog. It then updates the table's statistics, as autovacuum would have done for a real one.
func store(ctx context.Context, client *river.Client[pgx.Tx], pool *pgxpool.Pool) error {
	var jobs []river.InsertManyParams
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		payload, _ := trial.Payload(lines.Text())
		jobs = append(jobs, river.InsertManyParams{Args: job{payload}})
	}
	if _, err := client.InsertMany(ctx, jobs); err != nil {
		return err
	}
	_, err := pool.Exec(ctx, "ANALYZE river_job")
	return errors.Join(err, lines.Err())
}

// send inserts each line of the input without waiting for earlier ones.
func send(insert func(payload string) error) error {
	fmt.Println("ready")
	var inserts errgroup.Group
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		payload, number := trial.Payload(lines.Text())
		inserts.Go(func() error {
			began := time.Now()
			err := insert(payload)
			fmt.Println(number, began.UnixMicro())
			return err
		})
	}
	return errors.Join(inserts.Wait(), lines.Err())
}

// work runs handlers until the input ends.
func work(ctx context.Context, driver *riverpgxv5.Driver, handlers int) error {
	reports, workers := make(chan string, handlers), river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, j *river.Job[job]) error {
		report, err := trial.Handle([]byte(j.Args.Payload))
		reports <- report
		return err
	}))
	client, err := river.NewClient(driver, &river.Config{
		Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: handlers}},
		FetchCooldown: fetchCooldown, FetchPollInterval: fetchPollInterval,
	})
	if err != nil {
		return err
	}
	ended, err := trial.AwaitStart(os.Stdin, os.Stdout)
	if err != nil {
		return err
	}
	if err := client.Start(ctx); err != nil {
		return err
	}
	var stopped error
	go func() {
		<-ended
		stopped = client.Stop(ctx)
		close(reports)
	}()
	err = trial.WriteReports(reports, os.Stdout)
	return errors.Join(err, stopped)
}
