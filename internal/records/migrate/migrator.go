package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

const (
	// retryInterval is the time between two attempts to migrate a queue.
	retryInterval = 500 * time.Millisecond
	// timeout limits the duration of a migration, which has to read every job that has failed before.
	timeout = 10 * time.Minute
)

var errMigrating = errors.New("the agent is migrating the retry state that an earlier release stored")

// Migrator keeps an agent from leading a queue until the queue's records are migrated. Without such records, it sends no
// requests.
type Migrator struct {
	store   Store
	bar     func(queue string, why error)
	changed chan struct{} // read by Run

	mu     sync.Mutex
	barred map[string]bool // has every queue that Guard was called for
}

// NewMigrator returns a Migrator that calls bar to keep the agent from leading a queue, and with a nil error to allow that
// again. Call [Migrator.Run] afterwards.
func NewMigrator(store Store, bar func(queue string, why error)) *Migrator {
	m := &Migrator{store: store, bar: bar, changed: make(chan struct{}, 1), barred: map[string]bool{}}
	store.Bucket.Subscribe(AttemptsPrefix, func(bucket.Entry) { loop.Signal(m.changed) })
	return m
}

// Guard starts the queue's migration if it needs one. Call it when the queue's streams exist, and before this agent first
// leads the queue.
func (m *Migrator) Guard(queue string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.guardLocked(queue) {
		loop.Signal(m.changed)
	}
}

func (m *Migrator) guardLocked(queue string) bool {
	if !m.barred[queue] {
		if m.barred[queue] = m.store.Pending(queue); m.barred[queue] {
			m.bar(queue, errMigrating)
		}
	}
	return m.barred[queue]
}

// Run migrates the guarded queues, and retries after a failure. It returns when ctx ends.
func (m *Migrator) Run(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-m.changed:
		case <-retry:
		case <-ctx.Done():
			return
		}
		for _, queue := range m.pending() {
			if !m.migrate(ctx, queue) {
				retry = time.After(retryInterval)
			}
		}
	}
}

// pending returns the queues that wait for their migration.
func (m *Migrator) pending() (queues []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for queue := range m.barred { // order does not matter: the queues are independent
		if m.guardLocked(queue) {
			queues = append(queues, queue)
		}
	}
	return queues
}

// migrate makes one attempt, and reports whether the agent may now lead the queue.
func (m *Migrator) migrate(ctx context.Context, queue string) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var err error
	select {
	case <-m.store.Bucket.Loaded(): // records that are still on their way would be lost
		if err = m.store.Bucket.Blind(); err == nil {
			err = m.store.Migrate(ctx, queue)
		}
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		err = fmt.Errorf("the data of an earlier release cannot be migrated yet: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.barred[queue] = err != nil
	m.bar(queue, err)
	return err == nil
}
