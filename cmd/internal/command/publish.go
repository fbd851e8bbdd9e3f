package command

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/base/textfile"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// maxPayload is the largest payload that any queue can accept, in bytes.
const maxPayload = 64 << 20

// publishFlags holds the flag values of "fairlead publish".
type publishFlags struct {
	message client.Message
	at      string
	headers []string
	batch   string
	cost    string
}

func (a *app) publishCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "publish QUEUE [DATA | -]",
		Short: "Publish a job, or a file of jobs",
		Long: `Publish one job, with DATA or stdin as its payload, and print the agent's response as JSON.

With --batch, publish many jobs from a file. Each line of the file is a JSON object that describes
one job, such as {"data":"text"}. For a binary payload, write {"data_base64":"…"}. The optional
fields are priority, key, plan, weight, id, dedup, kind, lock, lock_limit, replace, delay, at, ttl,
cost, timeout, compress, content_type and headers. The command prints how many jobs were stored. If
any lines fail, the command reports them on stderr and exits with 1.`,
		Example: `  fairlead publish orders --priority high --key acme '{"order":17}'
  fairlead publish orders --id order-17 --header tenant-region=eu < order.json
  fairlead publish orders --delay 30m --ttl 1h 'remind me'
  fairlead publish orders --batch orders.ndjson
  generate | fairlead publish orders --batch -`,
		Args: cobra.RangeArgs(1, 2),
	}
	f, flags := addPublishFlags(command), command.Flags()
	flags.StringVar(&f.batch, "batch", "", "a file of jobs (NDJSON), or - for stdin")
	command.MarkFlagsMutuallyExclusive("delay", "at")
	for _, name := range []string{"priority", "key", "plan", "weight", "id", "dedup", "kind", "lock", "lock-limit", "replace", "delay", "at", "ttl", "cost", "timeout", "compress", "content-type", "header"} {
		command.MarkFlagsMutuallyExclusive("batch", name) // each line of a batch sets its own options
	}
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		if command.Flags().Changed("batch") {
			if len(args) == 2 {
				return usagef("--batch and DATA cannot both be given")
			}
			return a.publishBatch(ctx, c, args[0], f.batch)
		}
		return a.publishOne(ctx, c, args, f)
	})
	return command
}

// addPublishFlags adds the flags that set the options of a single job, and returns the struct that receives their
// values.
func addPublishFlags(command *cobra.Command) *publishFlags {
	f := &publishFlags{}
	flags := command.Flags()
	flags.StringVar(&f.message.Priority, "priority", "", "the priority level's name or number; 0 is the highest (default: the queue's default priority)")
	flags.StringVar(&f.message.Key, "key", "", "the job's tenant")
	flags.StringVar(&f.message.Plan, "plan", "", "move the job's tenant to this plan (a named set of limits); the queue's configuration must define the plan")
	flags.StringVar(&f.message.Weight, "weight", "", "the tenant's share of the workers, relative to other tenants; above 0 and at most 1000")
	flags.StringVar(&f.message.ID, "id", "", "your own id for the job; used to look the job up, and to detect duplicates from the same tenant")
	flags.StringVar((*string)(&f.message.Dedup), "dedup", "", "how to handle a repeated --id. The default, \"window\", drops duplicates within the queue's dedup_window. \"unfinished\" drops them until the first job ends. \"none\" keeps them")
	flags.StringVar(&f.message.Kind, "kind", "", "a label that says what the job does, such as billing.send_invoice")
	addLockFlags(command, &f.message)
	flags.StringVar(&f.message.Replace, "replace", "", "replace the waiting job that has the same --id; pass a duration, such as --replace=5m, to limit how long replacements can postpone the job")
	flags.Lookup("replace").NoOptDefVal = "true"
	addDurationFlag(command, &f.message.Delay, "delay", anyDelay, "delay the job by this duration")
	flags.StringVar(&f.at, "at", "", "delay the job until this time (RFC 3339)")
	addDurationFlag(command, &f.message.TTL, "ttl", time.Millisecond, "the job expires after this long, and is not started or retried again")
	flags.StringVar(&f.cost, "cost", "", "how much the job counts toward cost limits, such as its number of LLM tokens (default 1)")
	addDurationFlag(command, &f.message.Timeout, "timeout", time.Millisecond, "time limit for each run (default: the queue's timeout setting)")
	flags.StringVar(&f.message.Compress, "compress", "", "set to gzip to compress the stored payload, even if the queue does not compress payloads")
	flags.StringVar(&f.message.ContentType, "content-type", "", "content type, passed on to the worker")
	flags.StringArrayVar(&f.headers, "header", nil, "application header NAME=VALUE, passed on to the worker; can be repeated")
	return f
}

// withDelivery names the running job, if this process was started by "fairlead work". A call then waits for an agent
// that restarts, and a publish may exceed its tenant's share.
func (a *app) withDelivery(ctx context.Context) context.Context {
	token, _ := a.lookup("FAIRLEAD_TOKEN")
	return client.WithDelivery(ctx, token)
}

// publishOne publishes a single job to the queue args[0], and prints the agent's response as JSON.
func (a *app) publishOne(ctx context.Context, c *client.Client, args []string, f *publishFlags) error {
	m, err := a.readMessage(f, args[1:])
	if err != nil {
		return err
	}
	stored, err := c.Publish(a.withDelivery(ctx), args[0], m)
	if err != nil {
		return err
	}
	return writeJSONLine(a.stdout, stored)
}

// readMessage builds the job to publish from the flags in f. The payload is args[0], or is read from stdin if args is
// empty or args[0] is "-".
func (a *app) readMessage(f *publishFlags, args []string) (client.Message, error) {
	m := f.message
	if f.cost != "" {
		cost, err := headers.ParseCost(f.cost)
		if err != nil {
			return m, usagef("--%v", err)
		}
		m.Cost = cmp.Or(*cost, client.ZeroCost)
	}
	if f.at != "" {
		at, err := parse.Time(f.at)
		if err != nil {
			return m, usagef("--at %s: %w", quote(f.at), err)
		}
		m.At = at
	}
	for _, h := range f.headers {
		name, value, ok := strings.Cut(h, "=")
		if strings.Contains(name, ":") { // also accept curl's "Name: value"
			name, value, ok = strings.Cut(h, ":")
			value = strings.TrimSpace(value)
		}
		if !ok || name == "" {
			return m, usagef("--header %s is not valid: write NAME=VALUE", quote(h))
		}
		if m.Headers == nil {
			m.Headers = map[string]string{}
		}
		m.Headers[name] = value
	}
	if len(args) == 1 && args[0] != "-" {
		m.Data = []byte(args[0])
	} else {
		if len(args) == 0 && isTerminal(a.stdin) {
			return m, usagef("the payload is missing: give the DATA argument, pipe the payload to stdin, or pass \"-\" to type it")
		}
		data, err := io.ReadAll(io.LimitReader(a.stdin, maxPayload+1))
		if err != nil {
			return m, fmt.Errorf("stdin cannot be read: %w", err)
		}
		if len(data) > maxPayload {
			return m, fmt.Errorf("the payload on stdin is too large: the limit is %d bytes", maxPayload)
		}
		m.Data = data
	}
	return m, nil
}

// batchSummary is the JSON output of "fairlead publish --batch".
type batchSummary struct {
	Stored     int `json:"stored"`
	Duplicates int `json:"duplicates"`
	Failed     int `json:"failed"`
}

// publishBatch publishes the jobs in the NDJSON file at path, or on stdin if path is "-". It reports each failed line
// on stderr, and prints the totals.
func (a *app) publishBatch(ctx context.Context, c *client.Client, queue, path string) error {
	in, size := a.stdin, int64(-1)
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return fmt.Errorf("the --batch file cannot be opened: %w", err)
		}
		defer file.Close()
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
		in = file
	}
	bar := a.newProgressBar(size, "publishing", progressbar.OptionShowBytes(true))
	var sum batchSummary
	lines, err := batchLines(io.TeeReader(in, bar))
	if err != nil {
		_ = bar.Finish()
		return fmt.Errorf("--batch %s: %w", quote(path), err)
	}
	err = c.PublishBatch(a.withDelivery(ctx), queue, lines, func(l client.BatchLine) error {
		switch {
		case l.Result.Error != nil:
			sum.Failed++
			_ = bar.Clear()
			a.warnf("line %d: %s", l.Line, printable(l.Result.Error.Error()))
		case l.Result.Duplicate:
			sum.Duplicates++
		default:
			sum.Stored++
		}
		return nil
	})
	_ = bar.Finish()
	if printErr := writeJSONLine(a.stdout, sum); printErr != nil {
		return errors.Join(err, printErr)
	}
	if err == nil && sum.Failed > 0 {
		err = errReported
	}
	return err
}

// batchLines returns a reader that decodes file to UTF-8. It fails if the file starts with a JSON array, so that the
// user gets one clear error instead of an error for every line.
func batchLines(file io.Reader) (io.Reader, error) {
	in := bufio.NewReader(textfile.Reader(file))
	if _, err := in.Peek(1); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	head, _ := in.Peek(in.Buffered())
	if first, _, _ := bytes.Cut(bytes.TrimSpace(head), []byte("\n")); parse.OpensArray(first) {
		return nil, parse.ErrArray
	}
	return in, nil
}

// newProgressBar returns a progress bar on stderr. The bar is invisible if stderr is not a terminal. Pass -1 as total
// if the total is unknown.
func (a *app) newProgressBar(total int64, description string, options ...progressbar.Option) *progressbar.ProgressBar {
	out := a.stderr
	if !isTerminal(a.stderr) {
		out = &bytes.Buffer{}
	}
	return progressbar.NewOptions64(total, append([]progressbar.Option{
		progressbar.OptionSetWriter(out),
		progressbar.OptionSetVisibility(isTerminal(a.stderr)),
		progressbar.OptionSetDescription(description),
		progressbar.OptionThrottle(100 * time.Millisecond),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionEnableColorCodes(false),
	}, options...)...)
}
