package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/group"
	"github.com/fairlead/fairlead/config"
)

// connectOnce connects for a job that ends, and fails when NATS is not there.
func connectOnce(ctx context.Context, cfg *config.Config, log hclog.Logger) (*broker.Client, error) {
	began := time.Now()
	connectCtx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client, err := broker.Connect(connectCtx, broker.Options{NATS: cfg.NATS, Bucket: cfg.Coordination.Bucket, Agent: cfg.Agent.ID, Queues: cfg.Queues, Logger: log})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBroker, err)
	}
	if !client.Connected() {
		reason := client.Connection().LastError
		client.Close()
		return nil, fmt.Errorf("%w: no connection within %v (%s); is the server at %s running, and are the credentials correct?", ErrBroker, time.Since(began).Round(100*time.Millisecond), reason, cfg.NATS.URLs)
	}
	client.Streams.ExpectEvents(cfg)
	return client, nil
}

// Setup makes the streams and the bucket with the identity of the file, so that agents can run with one that may not. What is there is
// brought to the file's definitions, also while live agents still follow others. Running it again changes nothing.
// It fails for a queue whose stream is missing while its journal knows of unfinished jobs: see [Recreate].
func Setup(ctx context.Context, cfg *config.Config, log hclog.Logger) error {
	return Recreate(ctx, cfg, log, nil)
}

// Recreate is [Setup] that creates the missing streams of some queues whatever their journals know. Such a queue goes on with the jobs
// that the server can still load, or with none. No stream that exists is emptied.
func Recreate(ctx context.Context, cfg *config.Config, log hclog.Logger, queues []string) error {
	client, err := connectOnce(ctx, cfg, log)
	if err != nil {
		return err
	}
	defer client.Close()
	client.Streams.Recreate = queues
	return setUp(ctx, client, cfg, log)
}

// setUp does the work of [Setup] on a connection.
func setUp(ctx context.Context, client *broker.Client, cfg *config.Config, log hclog.Logger) error {
	survey := client.Streams.Survey(ctx, cfg.Queues)
	defer survey.Close()
	if err := survey.CheckDomains(ctx, cfg.Queues); err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	if err := client.Streams.EnsureBucket(ctx, cfg.Coordination); err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	var errs []error
	if cfg.Events != nil {
		errs = append(errs, client.Streams.EnsureEvents(ctx))
	}
	var ungrouped sync.Map // queue name -> why its stream takes no atomic batches
	survey.Each(ctx, cfg.Queues, func(q config.Queue) error {
		if err := survey.Ensure(ctx, q); err != nil {
			return err
		}
		if err := survey.AllowGroups(ctx, q); err != nil { // agents do it when it pays, unless they may not
			ungrouped.Store(q.Name, err)
		}
		return nil
	}, func(q config.Queue, err error) {
		errs = append(errs, err)
		if why, ok := ungrouped.Load(q.Name); ok {
			log.Warn("publishes will not be able to share the server's syncs", "queue", q.Name, "error", why)
		}
	})
	if errors.Join(errs...) == nil { // last, because the queues need the account's streams and bytes more
		errs = append(errs, client.Streams.SetUpSchedules(ctx, cfg.Queues))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	return nil
}

// Check looks whether an agent with this file could work, and changes nothing. Problems are sentences, and so are warnings:
// an old server, or another definition in force than the file's. An identity that may only set up is checked for that, with a warning.
// The error wraps [ErrBroker] when NATS cannot be reached at all.
func Check(ctx context.Context, cfg *config.Config) (problems, warnings []string, err error) {
	client, err := connectOnce(ctx, cfg, hclog.NewNullLogger())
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
		client.Streams.Follows = !cfg.Coordination.Lead
		problems = client.CheckAccess(ctx, cfg.Queues)
		warnings = append(warnings, definitionWarnings(ctx, client, cfg.Queues)...)
	}
	return problems, slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" }), nil
}

// payloadLimitWarnings warns of queues that allow payloads which the server refuses. An embedded server is made for what the queues allow.
func payloadLimitWarnings(serverLimit int64, cfg *config.Config) (warnings []string) {
	const headers = 512 // Fairlead's own, in bytes, at most
	for _, q := range cfg.Queues {
		if cfg.NATS.Embedded == nil && q.Limits.MaxPayload+headers > serverLimit {
			warnings = append(warnings, fmt.Sprintf("queue %s: limits.max_payload allows %d bytes, but the NATS server accepts only %d, including headers: larger jobs are refused with 413; raise max_payload of the server, or lower the queue's limits.max_payload",
				q.Name, q.Limits.MaxPayload, serverLimit))
		}
	}
	return warnings
}

// definitionWarnings compares the file with the definitions in force, if those can be read.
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
