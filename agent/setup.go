package agent

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/embedded"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/records/group"
	"github.com/fairlead/fairlead/internal/service/store"
)

// connectOnce connects to NATS for a one-off command. Unlike an agent, it gives up if NATS is unreachable for five
// seconds. If running is not nil, it connects through it instead of dialing cfg's servers.
func connectOnce(ctx context.Context, cfg *config.Config, log hclog.Logger, running store.Dialer) (*broker.Client, error) {
	if e := cfg.NATS.Embedded; e != nil {
		if err := store.FolderOf(e).CheckOwner(); err != nil {
			return nil, err
		}
	}
	server, err := store.Prepare(cfg, log)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBroker, err)
	}
	began := time.Now()
	connectCtx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client, err := broker.Connect(connectCtx, broker.Options{
		NATS: server, Bucket: cfg.Coordination.Bucket, Agent: cfg.Agent.ID, Queues: cfg.Queues, Logger: log, InProcess: running,
		Streams: streams.Mode{Follows: !cfg.Coordination.Lead},
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBroker, err)
	}
	if !client.Connected() {
		reason := client.Connection().LastError
		failed, _ := client.StorageProblems("")
		client.Close()
		if failed != "" { // an embedded server waits for its disk
			return nil, fmt.Errorf("%w: %s", ErrBroker, failed)
		}
		return nil, fmt.Errorf("%w: no connection within %v (%s); is the server at %s running, and are the credentials correct?", ErrBroker, time.Since(began).Round(100*time.Millisecond), reason, cfg.NATS.URLs)
	}
	client.Streams.ExpectEvents(cfg)
	client.Streams.ExpectSizes(cfg)
	return client, nil
}

// connectBesideAgent is like connectOnce, but reaches an embedded server through the agent that runs it, if there is one.
// It creates no store. The error for a missing one has the given consequence.
func connectBesideAgent(ctx context.Context, cfg *config.Config, withoutStore string) (*broker.Client, error) {
	var running store.Dialer
	connection := *cfg
	if e := cfg.NATS.Embedded; e != nil && embedded.InUse(e.StoreDir) {
		var err error
		if running, err = store.Reach(e); err != nil {
			return nil, err
		}
		connection.NATS.Embedded = nil
	} else if e != nil && store.FolderOf(e).IsEmpty() {
		return nil, fmt.Errorf("there is no store in %s, so %s: check nats.embedded.store_dir", store.FolderOf(e), withoutStore)
	}
	return connectOnce(ctx, &connection, hclog.NewNullLogger(), running)
}

// Setup creates the streams and the coordination bucket as the NATS user in cfg, so that agents can run as a user
// without those permissions. It updates existing streams to match cfg, even while live agents still use other
// definitions. Running it again changes nothing.
//
// Setup fails for a queue whose stream is missing while its journal records unfinished jobs. Use [Recreate] in that
// case.
func Setup(ctx context.Context, cfg *config.Config, log hclog.Logger) error {
	return Recreate(ctx, cfg, log, nil)
}

// Recreate is like [Setup], but creates the missing streams of the named queues even if their journals record
// unfinished jobs. Such a queue continues with the jobs that the server can still load, or with none. Existing streams
// are never emptied.
func Recreate(ctx context.Context, cfg *config.Config, log hclog.Logger, queues []string) error {
	client, err := connectOnce(ctx, cfg, log, nil)
	if err != nil {
		return err
	}
	defer client.Close()
	client.Streams.Recreate = queues
	return setUp(ctx, client, cfg, log)
}

// setUp creates or updates the bucket and all streams of cfg through client. It implements [Setup] and [Recreate].
func setUp(ctx context.Context, client *broker.Client, cfg *config.Config, log hclog.Logger) error {
	client.Streams.OfferRefusedSizes = true // the operator may have added storage
	survey := client.Streams.Survey(ctx, cfg.Queues)
	defer survey.Close()
	if err := survey.CheckDomains(ctx, cfg.Queues); err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	survey.LearnReplicas(ctx, cfg.Queues)
	if len(survey.Missing(cfg.Queues)) == len(cfg.Queues) { // otherwise the existing queues are still updated
		if err := survey.CheckRoom(ctx, cfg.Queues); err != nil {
			return fmt.Errorf("%w: %w", ErrBroker, err)
		}
	}
	bucket := cfg.Coordination
	bucket.Replicas = client.Streams.MostReplicas(cfg.Queues)
	if err := client.Streams.EnsureBucket(ctx, bucket); err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	unmeasured, err := checkSyncs(ctx, client, cfg, true)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	if unmeasured != "" {
		log.Warn(unmeasured)
	}
	var errs []error
	if cfg.Events != nil {
		errs = append(errs, client.Streams.EnsureEvents(ctx))
	}
	var ungrouped sync.Map // queue name -> why atomic batches could not be enabled
	survey.Each(ctx, cfg.Queues, func(q config.Queue) error {
		if err := survey.Ensure(ctx, q); err != nil {
			return err
		}
		// Agents enable atomic batches on demand, but they may lack the permission.
		if err := survey.AllowGroups(ctx, q); err != nil {
			ungrouped.Store(q.Name, err)
		}
		return nil
	}, func(q config.Queue, err error) {
		errs = append(errs, err)
		if why, ok := ungrouped.Load(q.Name); ok {
			log.Warn("publishes will not be able to share the server's syncs", "queue", q.Name, "error", why)
		}
	})
	// Schedule streams come last, so that the queues get the account's quota of streams and bytes first.
	if errors.Join(errs...) == nil {
		errs = append(errs, client.Streams.SetUpSchedules(ctx, cfg.Queues))
	}
	// A later stream may have released the storage that an earlier one needs.
	errs = append(errs, client.Streams.RetrySizes(ctx, cfg.Queues, bucket, math.MaxInt))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	return nil
}

// checkSyncs returns [ErrUnsynced] if cfg needs a server that syncs, and NATS is proven not to. With mayCreate, it may use
// a temporary stream, and returns a warning if even that shows nothing.
func checkSyncs(ctx context.Context, client *broker.Client, cfg *config.Config, mayCreate bool) (warning string, err error) {
	if cfg.NATS.Embedded != nil || cfg.NATS.AllowUnsynced || !slices.ContainsFunc(cfg.Queues, config.Queue.IsOnDisk) {
		return "", nil
	}
	measure := func() (streams.Syncs, error) {
		return client.Streams.MeasureSyncs(ctx, func() bool { return mayCreate })
	}
	syncs, err := measure()
	for i := 0; i < streams.MaxRemeasurements && mayCreate && errors.Is(err, streams.ErrMeasureLater); i++ {
		syncs, err = measure()
	}
	switch {
	case syncs == streams.SyncsLater:
		return "", ErrUnsynced
	case err != nil && mayCreate:
		return "it is unknown whether NATS syncs each write, so check that each server has sync_interval: always: " + err.Error(), nil
	}
	return "", nil
}

// Check tests whether an agent could run with cfg. It changes no stream and no record. It returns problems and warnings as
// sentences for the operator. For example, it warns about an old server, or a queue definition that differs from the
// one that the agents currently use.
//
// If the NATS user has only the permissions for [Setup], Check tests those and adds a warning. The error wraps
// [ErrBroker] if NATS is unreachable.
func Check(ctx context.Context, cfg *config.Config) (problems, warnings []string, err error) {
	client, err := connectOnce(ctx, cfg, hclog.NewNullLogger(), nil)
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	client.Streams.Coordination = cfg.Coordination
	warnings = append([]string{client.OldServer()}, payloadLimitWarnings(client.MaxPayload(), cfg)...)
	if client.Streams.SetupOnly(ctx) {
		var safeguards []string
		problems, safeguards = client.Streams.CheckSetup(ctx, cfg.Queues)
		warnings = append(warnings, safeguards...)
		warnings = append(warnings, `this NATS user has the permissions for "fairlead setup", and only those were checked: an agent cannot run as this user`)
	} else {
		problems = client.CheckAccess(ctx, cfg.Queues)
		if _, err := checkSyncs(ctx, client, cfg, false); err != nil {
			problems = append(problems, err.Error())
		}
		warnings = append(warnings, definitionWarnings(ctx, client, cfg.Queues)...)
	}
	return problems, slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" }), nil
}

// payloadLimitWarnings returns a warning for each queue that allows payloads too large for serverLimit, the NATS
// server's max_payload. It returns none for an embedded server, whose limit is derived from the queues.
func payloadLimitWarnings(serverLimit int64, cfg *config.Config) (warnings []string) {
	const headers = 512 // the maximum size of Fairlead's own headers, in bytes
	for _, q := range cfg.Queues {
		if cfg.NATS.Embedded == nil && q.Limits.MaxPayload+headers > serverLimit {
			warnings = append(warnings, fmt.Sprintf("queue %s: limits.max_payload allows %d bytes, but the NATS server accepts only %d, including headers: larger jobs are refused with 413; raise max_payload of the server, or lower the queue's limits.max_payload",
				q.Name, q.Limits.MaxPayload, serverLimit))
		}
	}
	return warnings
}

// definitionWarnings compares each configured queue with the definition that is stored in the coordination bucket, and
// returns warnings about the differences. The result can contain empty strings, which the caller must skip. It is nil
// if the bucket cannot be read within two seconds.
func definitionWarnings(ctx context.Context, client *broker.Client, queues []config.Queue) (warnings []string) {
	bucket := client.Bucket()
	bucket.Start()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the bucket may not exist yet
	defer cancel()
	select {
	case <-bucket.Loaded():
	case <-ctx.Done():
		return nil
	}
	for _, q := range queues {
		if e, ok := bucket.Get(group.Record(q.Name)); ok {
			warnings = append(warnings, group.Compare(q, e.Value))
		}
	}
	return warnings
}
