package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// retryTimeout is how long a request is retried while NATS is unavailable. A cluster's election takes about six
	// seconds.
	retryTimeout = 30 * time.Second
	// requestTimeout is the timeout for a single attempt of a request.
	requestTimeout = 5 * time.Second
	retryDelay     = 250 * time.Millisecond
	// reportInterval is the time between two progress reports during a long step.
	reportInterval = 2 * time.Second
)

// JetStream's error codes.
const (
	codeNoPeers       = 10005
	codeUnavailable   = 10008
	codeNotLeader     = 10009
	codeStreamOffline = 10118
	codeStreamExists  = 10130
)

// role classifies a stream by its contents. Streams are restored in the order of their roles.
type role int

const (
	roleOther role = iota // such as the events, or another stream that feeds queues
	roleSchedules
	roleJournal
	roleDead
	roleHistory
	roleDelayed
	roleQueue
	roleBucket
)

// kindRoles gives the role of each of a queue's streams. A kind that is not listed has roleOther.
var kindRoles = map[rights.Kind]role{
	rights.KindJobs:        roleQueue,
	rights.KindJournal:     roleJournal,
	rights.KindDelayed:     roleDelayed,
	rights.KindDeadLetters: roleDead,
	rights.KindHistory:     roleHistory,
	rights.KindSchedules:   roleSchedules,
}

// Installation backs up and restores everything that Fairlead keeps in NATS under one prefix. It runs one operation at
// a time.
type Installation struct {
	wire   *wire.Wire
	plans  *streams.Streams
	config *config.Config
	names  names.Names

	reporting sync.Mutex // streams are copied concurrently, and each reports progress
	progress  func(line string)
	reported  time.Time
}

// New returns the installation that cfg describes. progress is called with each line of output for the operator, never
// concurrently.
func New(w *wire.Wire, plans *streams.Streams, cfg *config.Config, progress func(line string)) *Installation {
	return &Installation{wire: w, plans: plans, config: cfg, names: names.New(cfg.NATS.Prefix, cfg.Coordination.Bucket), progress: progress, reported: time.Now()}
}

func (in *Installation) report(format string, args ...any) {
	in.reporting.Lock()
	defer in.reporting.Unlock()
	in.reported = time.Now()
	in.progress(fmt.Sprintf(format, args...))
}

// isReportDue reports whether reportInterval has passed since the last progress report.
func (in *Installation) isReportDue() bool {
	in.reporting.Lock()
	defer in.reporting.Unlock()
	return time.Since(in.reported) >= reportInterval
}

func (in *Installation) bucketStream() string { return "KV_" + in.names.Bucket() }

// classify returns a stream's role, and its queue if it has one.
func (in *Installation) classify(stream string) (role, string) {
	if kind, queue, ok := rights.KindOf(in.names, stream); ok {
		return kindRoles[kind], queue
	}
	if stream == in.bucketStream() {
		return roleBucket, ""
	}
	return roleOther, ""
}

// stream is one of the installation's streams, with its role and the information that the server reported about it.
type stream struct {
	name  string
	role  role
	queue string
	streamInfo
}

// streamInfo holds the fields of JetStream's STREAM.INFO response that a backup needs.
type streamInfo struct {
	Config  settings  `json:"config"`
	Created time.Time `json:"created"`
	Now     time.Time `json:"ts"`
	State   struct {
		Messages uint64 `json:"messages"`
		Bytes    uint64 `json:"bytes"`
		FirstSeq uint64 `json:"first_seq"`
		LastSeq  uint64 `json:"last_seq"`
	} `json:"state"`
	Cluster *jetstream.ClusterInfo `json:"cluster"`
}

// describe fetches the information about a stream, without retrying. It returns wire.ErrLeaderless if a replica has
// answered in place of the stream's leader.
func (in *Installation) describe(ctx context.Context, name string) (d streamInfo, err error) {
	if err = in.wire.API(ctx, requestTimeout, "STREAM.INFO."+name, struct{}{}, &d); err == nil && wire.FromReplica(d.Cluster) {
		err = wire.ErrLeaderless
	}
	return d, err
}

// listStreams returns all of the installation's streams, sorted by role. It asks the server instead of reading the
// configuration. So it also finds queues from other configuration files, and kinds of streams that this package does
// not know.
func (in *Installation) listStreams(ctx context.Context) ([]stream, error) {
	found, err := in.streamNames(ctx)
	if err != nil {
		return nil, err
	}
	return in.describeAll(ctx, append(found, in.bucketStream()))
}

// streamNames lists the installation's streams, apart from the bucket.
func (in *Installation) streamNames(ctx context.Context) ([]string, error) {
	found, err := in.namesUnder(ctx, in.config.NATS.Prefix+".>")
	if err != nil {
		return nil, fmt.Errorf("the streams cannot be listed: %w", err)
	}
	return slices.DeleteFunc(found, func(name string) bool { return !strings.HasPrefix(name, strings.ToUpper(in.config.NATS.Prefix)+"_") }), nil
}

// describeAll fetches the information about each stream in list, and returns the streams sorted by role. It skips
// streams that do not exist.
func (in *Installation) describeAll(ctx context.Context, list []string) ([]stream, error) {
	var all []stream
	for _, name := range list {
		s := stream{name: name}
		s.role, s.queue = in.classify(name)
		err := retry(ctx, func() (err error) {
			s.streamInfo, err = in.describe(ctx, name)
			return err
		})
		if errors.Is(err, wire.ErrStreamMissing) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("stream %s: %w", name, err)
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b stream) int { return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(a.name, b.name)) })
	return all, nil
}

// namesUnder returns the names of all streams that have a subject that matches filter.
func (in *Installation) namesUnder(ctx context.Context, filter string) (all []string, err error) {
	for {
		var page struct {
			Total   int      `json:"total"`
			Streams []string `json:"streams"`
		}
		request := map[string]any{"subject": filter, "offset": len(all)}
		if err := retry(ctx, func() error { return in.wire.API(ctx, requestTimeout, "STREAM.NAMES", request, &page) }); err != nil {
			return nil, err
		}
		if all = append(all, page.Streams...); len(all) >= page.Total || len(page.Streams) == 0 {
			return all, nil
		}
	}
}

// retry calls try until it succeeds or fails with a permanent error, for up to retryTimeout. It returns the last error.
func retry(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		if !isTransient(err) || time.Since(began) > retryTimeout {
			return err
		}
		if err := sleep(ctx, retryDelay); err != nil {
			return err
		}
	}
}

func isTransient(err error) bool {
	if refusal, ok := errors.AsType[*wire.APIError](err); ok {
		return slices.Contains([]int{codeNoPeers, codeUnavailable, codeNotLeader, codeStreamOffline, codeStreamExists}, refusal.ErrCode)
	}
	return errors.Is(err, wire.ErrUnavailable) && !errors.Is(err, nats.ErrPermissionViolation)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
