package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/inflight"
	"github.com/fairlead/fairlead/agent/queue"
)

// blockedReportTTL is how long a worker's report that it is blocked holds. Workers repeat it four times a second.
const blockedReportTTL = time.Second

// process is the sessions whose jobs one crash takes down together. It is guarded by the book's lock.
type process struct {
	name     string // "": it has one session
	worker   inflight.Worker
	sessions map[*Session]bool
	// hadExpiredLease is true once a lease of it has run out. That job's handler may still run.
	hadExpiredLease bool
	blockedUntil    instant // until when its handlers are known to be unable to run
}

func (b *Book) joinProcessLocked(s *Session, name string) {
	p := b.processes[name]
	if p == nil {
		p = &process{name: name, sessions: map[*Session]bool{}}
		if name != "" {
			b.processes[name] = p
		}
	}
	p.sessions[s] = true
	s.process, s.Worker = p, &p.worker
}

// leaveProcessLocked takes a session that ends out of its process. The sessions of a dead process end one by one, and the last one's job was
// not alone.
func (b *Book) leaveProcessLocked(s *Session) {
	p := s.process
	b.markConcurrentJobsLocked(p)
	if delete(p.sessions, s); len(p.sessions) == 0 {
		delete(b.processes, p.name)
	}
}

// markConcurrentJobsLocked marks the jobs that a process runs, if they are several. An adopted delivery has no session, and may be any process's.
func (b *Book) markConcurrentJobsLocked(p *process) {
	var running []*entry
	for s := range p.sessions { // in any order
		for _, e := range s.held {
			if e.state == live {
				running = append(running, e)
			}
		}
	}
	if len(running) > 1 || len(running) == 1 && (p.hadExpiredLease || b.hasAdoptedLocked()) {
		for _, e := range running {
			e.ranWithOthers = true
		}
	}
}

func (b *Book) hasAdoptedLocked() bool {
	for _, e := range b.byToken {
		if e.state == live && e.owner == (noOwner{}) {
			return true
		}
	}
	return false
}

// Stopping notes that a session's worker is about to stop on purpose: if the session ends with jobs, that is no crash.
func (b *Book) Stopping(s *Session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.stopping = true
}

// Blocked notes that no handler of a session's process can run now. A job whose time limit or lease ends meanwhile is lost as in a
// crash, because any other job may be the cause.
func (b *Book) Blocked(s *Session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.process.blockedUntil = b.now() + blockedReportTTL
	b.markConcurrentJobsLocked(s.process)
}

// blockedSince reports whether the process of a delivery was blocked at a time, or later.
func (e *entry) blockedSince(at instant) bool {
	return e.session != nil && e.session.process.blockedUntil > at
}

// markCrashed marks a settlement as the result of a crash.
func (e *entry) markCrashed(how *queue.Settlement) {
	if how.Crashed, how.Witness = true, queue.SawNobody; e.ranWithOthers {
		how.Witness = queue.SawOthers
	}
}
