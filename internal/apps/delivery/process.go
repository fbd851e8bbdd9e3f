package delivery

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// blockedReportTTL is how long a worker counts as blocked after it reports that it cannot run handlers. Workers repeat
// the report four times a second.
const blockedReportTTL = time.Second

// process groups the sessions of one worker process, whose jobs would all be lost in the same crash. Book.mu guards it.
type process struct {
	mark     string // see markOf; an unnamed process has only one session
	worker   inflight.Worker
	sessions map[*Session]bool
	// hadExpiredLease is true once a lease of one of the process's jobs has expired. That job's handler may still be
	// running.
	hadExpiredLease bool
	blockedUntil    instant // its handlers are known to be unable to run until this time

	// These fields serve only [Book.Workers].
	host           string
	pid            int
	connectedAt    instant
	acks, failures uint64
}

// joinProcessLocked adds s to the worker process with the given name, and creates the process if necessary. An empty
// name gives s a process of its own.
func (b *Book) joinProcessLocked(s *Session, name string) {
	mark := markOf(name)
	p := b.processes[mark]
	if p == nil {
		p = &process{mark: mark, sessions: map[*Session]bool{}, connectedAt: b.now()}
		if name != "" {
			b.processes[mark] = p
		}
	}
	p.sessions[s] = true
	b.workers[p] = true
	s.process, s.Worker = p, &p.worker
}

// leaveProcessLocked removes an ending session from its worker process. If the process is running several jobs, it
// first marks each of them as having run with others. The sessions of a crashed process end one by one, so the job of
// the last session would otherwise appear to have run alone.
func (b *Book) leaveProcessLocked(s *Session) {
	p := s.process
	b.markConcurrentJobsLocked(p)
	for token := range s.overdue { // order does not matter
		delete(b.overdue, token)
	}
	if delete(p.sessions, s); len(p.sessions) == 0 {
		delete(b.processes, p.mark)
		delete(b.workers, p)
	}
}

// markConcurrentJobsLocked sets ranWithOthers on the running jobs of the worker process p, if the process might be
// running more than one job. Even a single known job is marked in two cases:
//
//   - The handler of an earlier job, whose lease expired, might still be running.
//   - This agent has adopted a job whose session it does not know. That job could belong to any process.
func (b *Book) markConcurrentJobsLocked(p *process) {
	var running []*entry
	for s := range p.sessions { // order does not matter
		for _, e := range s.held {
			if e.state == live {
				running = append(running, e)
			}
		}
	}
	if len(running) > 1 || len(running) == 1 && (p.hadExpiredLease || b.hasDetachedLocked()) {
		for _, e := range running {
			e.ranWithOthers = true
		}
	}
}

func (b *Book) hasDetachedLocked() bool {
	for _, e := range b.byToken {
		if e.state == live && e.detached() {
			return true
		}
	}
	return false
}

// Stopping tells the registry that the session's worker is about to stop on purpose. The session gets no more jobs. If it
// then ends with running jobs, that does not count as a crash.
func (b *Book) Stopping(s *Session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.stopping = true
	s.endPulls()
}

// Blocked tells the registry that the session's worker process cannot run any handler at the moment. If a job reaches
// its time limit or its lease expires while the process is blocked, the job is treated as lost in a crash. The job
// might not be at fault, because any job of the process could have blocked it.
func (b *Book) Blocked(s *Session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.process.blockedUntil = b.now() + blockedReportTTL
	b.markConcurrentJobsLocked(s.process)
}

// blockedSince reports whether the delivery's worker process was blocked at the given time or later.
func (e *entry) blockedSince(at instant) bool {
	return e.session != nil && e.session.process.blockedUntil > at
}

// markCrashed notes in the given report to the queue's leader that the worker crashed, and whether the worker was
// running other jobs too.
func (e *entry) markCrashed(how *queue.Settlement) {
	if how.Crashed, how.Witness = true, queue.SawNobody; e.ranWithOthers {
		how.Witness = queue.SawOthers
	}
}
