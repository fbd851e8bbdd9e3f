package socket

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/delivery"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
)

// Agent carries out the calls. It is safe for several goroutines. Errors that clients can act on are *api.Error.
type Agent interface {
	// Publish stores one message and blocks until JetStream has confirmed it.
	Publish(ctx context.Context, queue string, p broker.Publication) (broker.Receipt, error)
	// PublishAsync is Publish without waiting: messages are stored in the order of the calls. done is called once, from any
	// goroutine, and does not block.
	PublishAsync(queue string, p broker.Publication, done func(broker.Receipt, error))
	// Definition returns the definition in force.
	Definition(queue string) (config.Queue, bool)

	// Capsules returns the settings of the file's capsules.
	Capsules() []config.Capsule
	// Pull blocks until there is at least one message, the request's wait is over or the capsule drains (no messages, no
	// error), or ctx ends. Messages that it returns are the caller's, whatever became of ctx. The capsule is one of
	// Capsules, or an ad hoc one of existing queues, under the name that package adhoc gives it.
	Pull(ctx context.Context, capsule string, r capsule.Request) (msgs []*broker.Message, owner delivery.Owner, err error)

	JobFinder
	Status() *api.AgentStatus
	Queues(ctx context.Context) (*api.QueueList, error)
	// Queue returns one queue with at most this many keys, the largest first.
	Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error)
	// Peek returns up to most waiting messages; nil means every level, and every key.
	Peek(ctx context.Context, queue string, most int, priority *int, key *string) (*api.PeekList, error)
	// Overview returns the last one of all that the agent has to show, and blocks until there is one.
	Overview(ctx context.Context) (*api.Overview, error)

	// The calls of operators: a key that is nil means the whole queue. All of them block until what was asked for is stored, or until ctx ends.

	// Drain starts draining, or joins a drain that was started, and blocks until it is over or ctx ends.
	Drain(ctx context.Context) error
	Pause(ctx context.Context, queue string, key *string) (*api.Paused, error)
	Resume(ctx context.Context, queue string, key *string) (*api.Paused, error)
	// Weight returns what counts for a key now.
	Weight(ctx context.Context, queue, key string) (*api.KeyWeight, error)
	// SetWeight overrides a key's weight; 0 takes that back.
	SetWeight(ctx context.Context, queue, key string, w fairshare.Weight) (*api.KeyWeight, error)
	// Purge removes what waits: at most so many messages (0: all), up to a sequence (0: the newest one).
	Purge(ctx context.Context, queue string, key *string, most int, until uint64) (*api.Purged, error)
	// Cancel removes what waits, and tells the apps that work on such messages.
	Cancel(ctx context.Context, queue string, r api.CancelRequest) (*api.Cancelled, error)
	// Dead returns a page of a queue's dead letters without payloads, the oldest first. The query has a Max.
	Dead(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadList, error)
	// DeadLetter returns one with its payload.
	DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error)
	// RetryDead puts dead letters back into the queue, at a level; nil: where the definition says, or where they were. It
	// ends with what was done so far when ctx ends.
	RetryDead(ctx context.Context, queue string, r api.DeadRetry, level *int) (*api.DeadRetried, error)
	// DropDead deletes one.
	DropDead(ctx context.Context, queue string, seq uint64) error
	// PurgeDead deletes all of them.
	PurgeDead(ctx context.Context, queue string) (*api.DeadPurged, error)
	// PurgeDeadOf deletes those of one tenant.
	PurgeDeadOf(ctx context.Context, queue, key string) (*api.DeadPurged, error)
	// Delayed lists up to most delayed messages of a queue, the next to come first.
	Delayed(ctx context.Context, queue string, most int) (*api.DelayedList, error)
	// CancelDelayed removes a delayed message that has not come yet.
	CancelDelayed(ctx context.Context, queue, handle string) error
	// DashboardLink returns a new link that lets a browser do what operators do.
	DashboardLink() (*api.DashboardLink, error)
}
