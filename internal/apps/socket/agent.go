package socket

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
)

// Agent is the backend that performs the API calls for a Server. It is safe for concurrent use. Errors that clients can
// act on have the type *api.Error.
type Agent interface {
	// Publish stores one job, and blocks until JetStream has confirmed it.
	Publish(ctx context.Context, queue string, p broker.Publication) (broker.Receipt, error)
	// PublishAsync is like Publish, but does not wait. Jobs are stored in the order of the calls. It calls done once
	// with the result, from any goroutine; done must not block.
	PublishAsync(queue string, p broker.Publication, done func(broker.Receipt, error))
	// Definition returns the queue's current settings, or false if the queue is unknown.
	Definition(queue string) (config.Queue, bool)

	// Capsules returns the capsules (named lists of queues) in the configuration file.
	Capsules() []config.Capsule
	// Pull fetches jobs from a capsule's queues. It blocks until it has at least one job or ctx ends. If the request's
	// wait elapses or the capsule is draining, it returns no jobs and no error. The caller must deliver or return all
	// jobs in msgs, even if ctx has ended.
	//
	// The capsule is either one of Capsules, or an ad hoc list of existing queues under the name that package adhoc
	// gives it.
	Pull(ctx context.Context, capsule string, r capsule.Request) (msgs []*broker.Message, owner delivery.Owner, err error)

	JobFinder
	Status() *api.AgentStatus
	Queues(ctx context.Context) (*api.QueueList, error)
	// Queue returns a queue's status. It lists at most keys tenants, the largest first.
	Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error)
	// Peek returns at most the given number of waiting jobs. A nil priority matches every level, and a nil key matches
	// every tenant.
	Peek(ctx context.Context, queue string, most int, priority *int, key *string) (*api.PeekList, error)
	// Overview returns the latest snapshot of the agent and its queues. It blocks until a snapshot is available.
	Overview(ctx context.Context) (*api.Overview, error)

	// The methods below are for operators. A nil key selects the whole queue instead of one tenant. Each method blocks
	// until its change is stored or ctx ends.

	// Drain starts draining the agent, unless a drain has already started. It blocks until the drain is complete or ctx
	// ends.
	Drain(ctx context.Context) error
	Pause(ctx context.Context, queue string, key *string) (*api.Paused, error)
	Resume(ctx context.Context, queue string, key *string) (*api.Paused, error)
	// Weight returns the weight that currently applies to a tenant.
	Weight(ctx context.Context, queue, key string) (*api.KeyWeight, error)
	// SetWeight overrides a tenant's weight. A weight of 0 removes the override.
	SetWeight(ctx context.Context, queue, key string, w fairshare.Weight) (*api.KeyWeight, error)
	// Purge removes waiting jobs. most limits how many are removed, and 0 means no limit. until is the highest sequence
	// to remove, and 0 means the newest one when the purge begins.
	Purge(ctx context.Context, queue string, key *string, most int, until uint64) (*api.Purged, error)
	// Cancel removes the waiting jobs that r selects. If a selected job is running, its app is told to stop.
	Cancel(ctx context.Context, queue string, r api.CancelRequest) (*api.Cancelled, error)
	// Dead returns a page of a queue's dead letters without their payloads, the oldest first. q.Max must be set.
	Dead(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadList, error)
	// DeadLetter returns one dead letter, including its payload.
	DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error)
	// RetryDead puts dead letters back into their queue at the given priority level. If level is nil, it uses the level
	// that the queue's definition sets for retries, or else each job's original level. If ctx ends, it returns the
	// progress so far.
	RetryDead(ctx context.Context, queue string, r api.DeadRetry, level *int) (*api.DeadRetried, error)
	// DropDead deletes one dead letter.
	DropDead(ctx context.Context, queue string, seq uint64) error
	// PurgeDead deletes all dead letters of a queue.
	PurgeDead(ctx context.Context, queue string) (*api.DeadPurged, error)
	// PurgeDeadOf deletes all dead letters of one tenant.
	PurgeDeadOf(ctx context.Context, queue, key string) (*api.DeadPurged, error)
	// Delayed lists at most the given number of a queue's delayed jobs, the earliest due first.
	Delayed(ctx context.Context, queue string, most int) (*api.DelayedList, error)
	// CancelDelayed removes a delayed job that has not entered its queue yet.
	CancelDelayed(ctx context.Context, queue, handle string) error
	// DashboardLink returns a new sign-in link, which lets a browser perform operator actions on the dashboard.
	DashboardLink() (*api.DashboardLink, error)
}
