package socket

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/records/recurring"
	"github.com/fairlead/fairlead/internal/records/topics"
)

// This file has one interface for each service that performs the API's calls. All are safe for concurrent use. Errors that
// clients can act on have the type *api.Error.

// Agent publishes and delivers jobs, and describes itself and its queues.
type Agent interface {
	// Publish stores one job, and blocks until JetStream has confirmed it.
	Publish(ctx context.Context, queue string, p broker.Publication) (broker.Receipt, error)
	// PublishAsync is like Publish, but does not wait. Jobs are stored in the order of the calls. It calls done once
	// with the result, from any goroutine; done must not block.
	PublishAsync(queue string, p broker.Publication, done func(broker.Receipt, error))
	// CheckPublish returns the error that a publish would get now, or else whether it would be a duplicate.
	CheckPublish(ctx context.Context, queue string, p broker.Prospect) (duplicate bool, err error)
	// Definition returns the queue's current settings, or false if the queue is unknown.
	Definition(queue string) (config.Queue, bool)

	// Definitions returns the definitions of all queues. This and the next five methods do not block.
	Definitions() []config.Queue
	// PendingSettings returns a sentence about the settings of a queue in this agent's file that are not in force yet, or "".
	PendingSettings(queue string) string
	// HasAssignedPlan reports whether an operator has assigned a plan to a tenant in a queue.
	HasAssignedPlan(queue, key string) bool
	// MaxStored returns the size of the largest message that NATS accepts, or 0 while that is unknown.
	MaxStored() int64
	// SharesSyncs reports whether publishes to a queue are currently grouped to share disk syncs.
	SharesSyncs(queue string) bool
	// NoteDeliveries must be called before any byte of these jobs is written to an app.
	NoteDeliveries([]delivery.Delivery)

	// Capsules returns the capsules (named lists of queues) in the configuration file.
	Capsules() []config.Capsule
	// Pull fetches jobs from a capsule's queues. It blocks until it has at least one job or ctx ends. If the request's
	// wait elapses or the capsule is draining, it returns no jobs and no error. The caller must deliver or return all
	// jobs in msgs, even if ctx has ended.
	//
	// The capsule is either one of Capsules, or an ad hoc list of existing queues under the name that package adhoc
	// gives it.
	Pull(ctx context.Context, capsule string, r capsule.Request) (msgs []*broker.Message, owner delivery.Owner, err error)

	Status() *api.AgentStatus
	Queues(ctx context.Context) (*api.QueueList, error)
	// Queue returns a queue's status. It lists at most keys tenants, the largest first.
	Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error)
	// Peek returns at most the given number of waiting jobs. A nil priority matches every level, and a nil key matches
	// every tenant.
	Peek(ctx context.Context, queue string, most int, priority *int, key *string) (*api.PeekList, error)
	// Overview returns the latest snapshot of the agent and its queues. It blocks until a snapshot is available.
	Overview(ctx context.Context) (*api.Overview, error)

	// Drain starts draining the agent, unless a drain has already started. It blocks until the drain is complete or ctx
	// ends.
	Drain(ctx context.Context) error
	// DashboardLink returns a new sign-in link, which lets a browser perform operator actions on the dashboard.
	DashboardLink() (*api.DashboardLink, error)
}

// Administration looks jobs up, and changes jobs, dead letters and the settings of tenants.
type Administration interface {
	// Job returns the job with sequence number seq. If the job is unfinished, Job first waits for it to end, for at
	// most the duration wait.
	Job(ctx context.Context, queue string, seq uint64, wait time.Duration) (*api.Job, error)
	// FollowJob is an asynchronous form of Job for the job that w identifies. It calls done once with the result, on a
	// goroutine that done may block.
	FollowJob(ctx context.Context, def *config.Queue, w *api.JobWait, wait time.Duration, done func(*api.Job, error))
	// Jobs returns a page of the jobs that match q. It validates the query's cursor.
	Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error)
	// Content returns the payload and headers of a job that was just looked up. It returns nil if they are not kept, or
	// if they are no longer stored where the job's state implies.
	Content(ctx context.Context, job *api.Job) (*api.Content, error)
	// EndedContent returns the payload that the history keeps of an ended job, or nil and the reason.
	EndedContent(ctx context.Context, def *config.Queue, job *api.Job) (c *api.Content, why string, err error)
	// Rerun publishes one copy of a done job.
	Rerun(ctx context.Context, queue string, r api.RerunRequest) (*api.Rerun, error)
	// PlanRerun says which of the done jobs that q selects should run again. resume is the token of an interrupted run, or "".
	PlanRerun(ctx context.Context, queue string, q api.JobQuery, resume string) (*api.RerunPlan, error)
	// RerunBatch publishes a copy of each job, in order.
	RerunBatch(ctx context.Context, queue string, batch api.RerunBatch) (*api.Reruns, error)
	Wake(ctx context.Context, queue string, r api.WakeRequest) (*api.Woken, error)

	// The methods below are for operators. A nil key selects the whole queue instead of one tenant. Each method blocks
	// until its change is stored or ctx ends.

	Pause(ctx context.Context, queue string, key *string) (*api.Paused, error)
	Resume(ctx context.Context, queue string, key *string) (*api.Paused, error)
	// Weight returns the weight that currently applies to a tenant.
	Weight(ctx context.Context, queue, key string) (*api.KeyWeight, error)
	// SetWeight overrides a tenant's weight. A weight of 0 removes the override.
	SetWeight(ctx context.Context, queue, key string, w fairshare.Weight) (*api.KeyWeight, error)
	// Purge removes waiting jobs, only of the given kind unless that is "".
	// most limits how many are removed, and 0 means no limit. until is the highest sequence
	// to remove, and 0 means the newest one when the purge begins.
	Purge(ctx context.Context, queue, kind string, key *string, most int, until uint64) (*api.Purged, error)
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
	// PurgeDead deletes the dead letters that a query selects. The zero query selects all.
	PurgeDead(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadPurged, error)
	// Delayed lists at most the given number of a queue's delayed jobs, the earliest due first.
	Delayed(ctx context.Context, queue string, most int) (*api.DelayedList, error)
	// CancelDelayed removes a delayed job that has not entered its queue yet.
	CancelDelayed(ctx context.Context, queue, handle string) error
	// DeadSummary groups the dead letters that q selects. q.Max must be set.
	DeadSummary(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadSummary, error)
	PauseKind(ctx context.Context, queue, kind string) (*api.Paused, error)
	ResumeKind(ctx context.Context, queue, kind string) (*api.Paused, error)
	// Tenant returns the details of one tenant of a queue.
	Tenant(ctx context.Context, queue, key string) (*api.Tenant, error)
	// Plan returns the plan that currently applies to the tenant.
	Plan(ctx context.Context, queue, key string) (*api.KeyPlan, error)
	// SetPlan assigns one of the queue's plans to the tenant. An empty plan removes the assignment.
	SetPlan(ctx context.Context, queue, key, plan string) (*api.KeyPlan, error)
	// Erase removes all of the tenant's data from the queue. After an error, call it again.
	Erase(ctx context.Context, queue, key string) (*api.Erased, error)
}

// Schedules manages the schedules of the queues.
type Schedules interface {
	// SetSchedule creates or replaces a schedule.
	SetSchedule(ctx context.Context, def *config.Queue, s recurring.Schedule) (*api.Schedule, error)
	// Schedule returns one schedule, including its payload.
	Schedule(ctx context.Context, def *config.Queue, ref timetable.Ref) (*api.Schedule, error)
	// DeleteSchedule removes the schedule that ref identifies.
	DeleteSchedule(ctx context.Context, def *config.Queue, ref timetable.Ref) error
	// ListSchedules returns a page of the queue's schedules, without their payloads.
	ListSchedules(ctx context.Context, def *config.Queue, q api.ScheduleQuery) (*api.ScheduleList, error)
	PauseSchedule(ctx context.Context, def *config.Queue, key, name string) (*api.Paused, error)
	ResumeSchedule(ctx context.Context, def *config.Queue, key, name string) (*api.Paused, error)
	// PublishNow publishes one job of a tenant's schedule now.
	PublishNow(ctx context.Context, def *config.Queue, key, name string) (*api.Published, error)
}

// Events stores emitted events for the subscribed queues, and relays broadcasts.
type Events interface {
	// Subscribers returns the queues of this agent that subscribe to a topic.
	Subscribers(topic string) []config.Queue
	// Emit stores one event, whose topic is p.Kind, and blocks until JetStream has confirmed it.
	Emit(ctx context.Context, p broker.Publication, subscribers []config.Queue) (broker.Receipt, error)
	// Broadcast sends b to the topic's current subscribers. It blocks until NATS has received it.
	Broadcast(ctx context.Context, topic string, b topics.Broadcast) error
	// Subscribe subscribes to a topic. It blocks until NATS has registered the subscription, for a few seconds at most.
	Subscribe(topic string) (*topics.Subscriber, error)
}

// Steps stores and charges the steps of running jobs, and passes signals to them.
type Steps interface {
	// StatusAtLeader asks the queue's leader whether the delivery m is running. It returns [api.StatusOK] if so.
	StatusAtLeader(ctx context.Context, m *broker.Message) (api.Status, error)
	// Steps returns the stored steps of a running job, the oldest first. They may include the outcomes of its waits.
	Steps(ctx context.Context, m *broker.Message) ([]api.Step, error)
	// PutStep stores a step of a running job, unless the job has one of that name. It returns the stored value. The
	// stored step's cost, if it has one, replaces the declared one.
	PutStep(ctx context.Context, m *broker.Message, step api.Step) (stored []byte, created bool, err error)
	// GiveWay reports whether a running job should give up its slot. It returns false if the leader does not answer.
	GiveWay(ctx context.Context, m *broker.Message) bool
	// StepsOf returns the steps of a job that was just looked up, with their values.
	StepsOf(ctx context.Context, job *api.Job) ([]api.Step, error)
	// ChargeStep charges the declared cost of a step, and reports whether the step may run. The status is [api.StatusOK]
	// unless the delivery is over.
	ChargeStep(ctx context.Context, m *broker.Message, name string, cost int64) (bool, api.Status, error)
	// WaitFor returns the outcome of a running job's wait for a signal, or says until when the job should pause.
	WaitFor(ctx context.Context, m *broker.Message, name string, timeout time.Duration) (*api.SignalWait, error)
	// Signal sends a signal to one unfinished job.
	Signal(ctx context.Context, def *config.Queue, to *api.JobWait, name string, value []byte) (*api.Signalled, error)
}
