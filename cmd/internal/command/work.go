package command

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/cmd/internal/worker"
)

// killTimeout is how long "fairlead work" waits, after a second signal has killed its commands, for their jobs to be
// returned to the agent.
const killTimeout = 3 * time.Second

// workDuplicateSignalWindow is the time after a stop signal during which "fairlead work" ignores another one. Launchers
// such as npm forward a signal that the whole process group has already received.
const workDuplicateSignalWindow = 500 * time.Millisecond

// secretVariable holds the secret that "fairlead work --url" shares with its app.
const secretVariable = "FAIRLEAD_SECRET"

// jobRunner is a way to run jobs: as commands, or as HTTP requests.
type jobRunner interface {
	Work(ctx context.Context, c *client.Client, capsule string, concurrency int, options ...client.Option) error
	Summary() worker.Summary
}

const workHelp = `Run COMMAND for each job, with the job's payload on stdin. CAPSULE is the name of a capsule, which
is a list of queues to take jobs from. Exit code 0 acknowledges the job. Any other code fails the
attempt, and the job is retried later. The job's error message then contains the exit code and the
last line of stderr. If a stack trace comes before that line, the message includes the stack trace
too.

The job's lease is extended while COMMAND runs. COMMAND gets the job's metadata in these environment
variables:

  FAIRLEAD_TOKEN FAIRLEAD_QUEUE FAIRLEAD_PRIORITY FAIRLEAD_KEY FAIRLEAD_SEQ FAIRLEAD_ATTEMPT FAIRLEAD_ID FAIRLEAD_FENCE
  FAIRLEAD_MAX_ATTEMPTS FAIRLEAD_SNOOZES FAIRLEAD_COST FAIRLEAD_KIND FAIRLEAD_CONTENT_TYPE FAIRLEAD_ENQUEUED_AT,
  FAIRLEAD_LOCK and FAIRLEAD_LOCK_LIMIT if the job has a lock,
  and FAIRLEAD_HEADER_<NAME> for each header, where NAME is in upper case and each - becomes _

COMMAND can report on its job by writing the following lines to file descriptor 3.
For example: echo "snooze 30s" >&3

  progress VALUE   set the job's progress, as JSON or text
  output VALUE     set the job's result, which can span lines; the result is kept if the queue has a history
  cost 4100        set the job's actual cost; a fraction is rounded up
  snooze 30s       run the job again later without using an attempt, whatever the exit code
  snooze 30s key   snooze the job, and start no other job of its tenant for 30s
  snooze 30s queue snooze the job, and start no other job in the queue for 30s
  reject REASON    send the job to the dead letters, whatever the exit code

You can add a reason at the end of a snooze line, as in "snooze 30s provider down". To snooze the
whole queue with a reason, put a colon before the reason: "snooze 30s queue: provider down". If you
omit the colon, the word "queue" becomes part of your text, and only this job is snoozed.

If the worker cannot parse a snooze line, the attempt fails. The worker ignores other invalid lines,
and prints a warning.

When a job is cancelled or reaches its time limit, COMMAND's process group gets SIGTERM. SIGKILL
follows 10 seconds later.

When the worker receives SIGTERM or SIGINT, it waits for the running commands to finish and then
exits. A second signal kills the commands, and their jobs return to the queue at once. If the agent
goes down, the worker reconnects.

With --url, the worker runs no command. It posts each job to your app's HTTP handler, with the
payload as the body and the metadata in Fairlead-* headers. Text that you supplied, such as the
tenant, is percent-encoded in those headers. The handler must compare the header Fairlead-Secret
with its own copy of the secret. It answers with one of these values in the header Fairlead-Result:

  done             with a 2xx status, the job is done, and the body is its output
  fail             fail the attempt, with the status and the start of the body as the error
  reject           send the job to the dead letters
  snooze 30s       run the job again later without using an attempt; "key" or "queue" can follow

Any other answer fails the attempt. The header Fairlead-Cost sets the job's actual cost.

The worker takes jobs only while the handler answers its pings with "done". A ping is a POST of {}
with "Fairlead-Kind: fairlead.ping". When a job is cancelled or reaches its time limit, its request
stays open until the app answers, for at most one more lease.`

func (a *app) workCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "work CAPSULE [--concurrency N] (--url URL | -- COMMAND [ARGUMENT...])",
		Short: "Run a command for each job, or post it to your app",
		Long:  workHelp,
		Example: `  fairlead work default -- ./handler
  fairlead work default --concurrency 4 -- sh -c 'cat > "out/$FAIRLEAD_SEQ"'
  fairlead work default --exit-when-empty -- ./handler      # for scripts
  fairlead work default --concurrency 8 --url http://127.0.0.1:8080/jobs --secret-file secret`,
	}
	flags := command.Flags()
	concurrency := addNumberFlag(command, "concurrency", 1, 500, "how many jobs run at once, at most 500")
	var prefetch uint64
	flags.Var(uint64Flag{&prefetch, parsePrefetch}, "prefetch", "during a backlog of short jobs, fetch up to this many jobs in advance for each job that can run")
	var lease time.Duration
	addDurationFlag(command, &lease, "lease", time.Second, "the length of each job's lease (default: the capsule's lease setting)")
	untilEmpty := flags.Bool("exit-when-empty", false, "exit when no job is due or running. The worker waits for rate limits. It does not wait for paused queues, for jobs that are not due yet, or for a plan that allows no start within 90s")
	limit := addNumberFlag(command, "max-messages", math.MaxInt, math.MaxInt, "exit after this many jobs")
	address := flags.String("url", "", "post each job to this HTTP handler; for a Unix socket, write unix:///run/app/jobs.sock:/jobs")
	secretFile := flags.String("secret-file", "", "with --url, the file that contains the secret: at least 16 characters from A-Z a-z 0-9 _ - (default: the secret in $"+secretVariable+")")
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		if err := checkWorkArguments(command, args); err != nil {
			return err
		}
		options := []client.Option{client.Lease(lease), client.Limit(*limit), client.Prefetch(int(prefetch)), client.Logger(slog.New(slog.NewTextHandler(a.stderr, nil)))}
		if *untilEmpty {
			options = append(options, client.UntilEmpty())
		}
		killed, kill := context.WithCancel(context.WithoutCancel(ctx))
		defer kill()
		var runner jobRunner
		var err error
		if flags.Changed("url") {
			runner, err = a.newPoster(killed, *address, *secretFile)
		} else {
			runner, err = worker.New(killed, args[1:], a.stdout, a.stderr)
		}
		if err != nil {
			return usageError(err)
		}
		if _, err := c.Status(ctx); err != nil {
			return err // fail now, because Work would wait for an agent to appear
		}
		return a.work(ctx, runner, kill, func(ctx context.Context) error {
			return runner.Work(ctx, c, args[0], *concurrency, options...)
		})
	})
	return command
}

// checkWorkArguments returns a usage error unless "fairlead work" has one capsule, and either a command or a URL.
func checkWorkArguments(command *cobra.Command, args []string) error {
	dash, posts := command.ArgsLenAtDash(), command.Flags().Changed("url")
	switch {
	case command.Flags().Changed("prefetch") && command.Flags().Changed("exit-when-empty"):
		return usagef("a worker with --exit-when-empty prefetches nothing: leave one of the two flags out")
	case posts && (dash >= 0 || len(args) != 1):
		return usagef("with --url, name one CAPSULE and no command")
	case posts:
	case command.Flags().Changed("secret-file"):
		return usagef("--secret-file needs --url")
	case dash < 0 || len(args) == dash:
		return usagef(`the command to run is missing: put it after "--", as in: fairlead work default -- ./handler. To post the jobs to your app, use --url`)
	case dash != 1:
		return usagef("name one CAPSULE before --")
	}
	return nil
}

// newPoster returns the runner for --url. Its secret comes from secretFile or, if that is empty, from the environment.
func (a *app) newPoster(killed context.Context, address, secretFile string) (*worker.Poster, error) {
	var secret worker.Secret
	var err error
	switch text, _ := a.lookup(secretVariable); {
	case secretFile != "":
		secret, err = worker.ReadSecret(secretFile)
	case text != "":
		secret, err = worker.ParseSecret(secretVariable, text)
	default:
		err = errors.New(`--url needs a secret, because others can usually reach the app too: make one with "openssl rand -hex 16", and set ` + secretVariable + " or --secret-file")
	}
	if err != nil {
		return nil, err
	}
	return worker.NewPoster(killed, address, secret, a.stderr)
}

// work calls run, and prints runner's summary when it returns. The first stop signal cancels run's context, which lets
// the running jobs finish. A second signal calls kill.
func (a *app) work(ctx context.Context, runner jobRunner, kill func(), run func(context.Context) error) error {
	signals, unsubscribe := a.subscribe()
	defer unsubscribe()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	begin := time.Now()
	printSummary := func(err error) error {
		if summary := runner.Summary(); err == nil || summary != (worker.Summary{}) {
			a.warnf("work: %s in %s", summary, time.Since(begin).Round(100*time.Millisecond))
		}
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	debouncer := signalDebouncer{window: workDuplicateSignalWindow}
	var killDeadline <-chan time.Time
	for {
		select {
		case s := <-signals:
			if s == syscall.SIGHUP || debouncer.isDuplicate(a.now()) {
				continue
			}
			if ctx.Err() != nil {
				kill()
				killDeadline = time.After(killTimeout)
			}
			stop()
		case err := <-ended:
			if err == nil && killDeadline != nil {
				err = errReported // the summary reports the killed commands
			}
			return printSummary(err)
		// The agent is not answering. Exiting also returns the jobs to their queues.
		case <-killDeadline:
			return printSummary(errReported)
		}
	}
}

// maxPrefetch is the largest value of --prefetch.
const maxPrefetch = 100_000

func parsePrefetch(s string) (uint64, error) {
	n, err := parseAmount(s)
	if err != nil || n > maxPrefetch {
		return 0, fmt.Errorf("the value must be from 0 to %d", maxPrefetch)
	}
	return n, nil
}
