package delivery

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
)

// Identify records the host and pid that the session's worker process has reported. Zero values change nothing.
func (b *Book) Identify(s *Session, host string, pid int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := s.process
	p.host, p.pid = cmp.Or(host, p.host), cmp.Or(pid, p.pid)
}

// DeclareSlots records how many jobs the session can run at once. It takes no lock, because every pull calls it.
func (s *Session) DeclareSlots(n int) { s.slots.Store(int64(n)) }

// NotePrefetch records the answer to the session's request to prefetch, for the list of workers. It takes no lock.
func (s *Session) NotePrefetch(answer api.Prefetch) { s.prefetch.Store(answer) }

// countLocked adds the end of a delivery to the totals of the session's process. It does nothing on a nil receiver.
func (s *Session) countLocked(how Result) {
	if s == nil {
		return
	}
	switch how {
	case Acked:
		s.process.acks++
	case Nacked, Rejected, TimedOut, Expired:
		s.process.failures++
	}
}

// runningJob is a copy of what [Book.Workers] needs from a delivery. It can be read without Book.mu.
type runningJob struct {
	m           *broker.Message
	deliveredAt instant
	revoked     string
}

// Overdue returns how many of the session's deliveries have ended without a result from the worker. Their handlers may
// still be running, although the jobs no longer count as in flight. It takes no lock.
func (s *Session) Overdue() int { return int(s.overdueCount.Load()) }

// keepOverdueLocked remembers a delivery that ends while its session goes on. Losing a lease does not stop a handler, so
// the handler counts as running until its result arrives.
//
// Only a cancelled job also stays in its worker's list, because some workers send no result for an expired one. Those
// must not use up the room for the listed jobs.
func (b *Book) keepOverdueLocked(e *entry) {
	s := e.session
	if s == nil || s.ended || !e.written {
		return
	}
	job, room := runningJob{}, int(s.slots.Load())
	if e.revoked == api.RevokedCancelled {
		job, room = runningJob{e.m, e.deliveredAt, e.revoked}, room+api.MaxWorkerJobs
	}
	if len(s.overdue) >= room {
		return
	}
	if s.overdue == nil {
		s.overdue = map[string]runningJob{}
	}
	s.overdue[e.token], b.overdue[e.token] = job, s
	s.overdueCount.Store(int64(len(s.overdue)))
}

// settleOverdueLocked forgets a job that keepOverdueLocked has kept, if the result shows that its handler has ended.
func (b *Book) settleOverdueLocked(token string, result api.Result) {
	if s := b.overdue[token]; s != nil && result != api.Extend {
		delete(s.overdue, token)
		delete(b.overdue, token)
		s.overdueCount.Store(int64(len(s.overdue)))
	}
}

// workerSnapshot is a worker whose jobs have yet to be sorted and described.
type workerSnapshot struct {
	api.Worker
	running []runningJob
}

// Workers lists the worker processes that have a session, with their running jobs.
func (b *Book) Workers() *api.WorkerList {
	list := &api.WorkerList{Workers: []api.Worker{}}
	snapshots, now := b.snapshotWorkers()
	for _, w := range snapshots { // sorted below
		if !w.NoSession || len(w.running) > 0 {
			list.Workers = append(list.Workers, w.describe(now))
		}
	}
	slices.SortFunc(list.Workers, func(x, y api.Worker) int {
		return cmp.Or(cmp.Compare(x.Host, y.Host), cmp.Compare(x.PID, y.PID), cmp.Compare(y.ConnectedSeconds, x.ConnectedSeconds))
	})
	return list
}

// snapshotWorkers copies the state of each process, so that sorting does not delay deliveries. The nil key has the jobs
// without a session.
func (b *Book) snapshotWorkers() (map[*process]*workerSnapshot, instant) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all, now := map[*process]*workerSnapshot{nil: {Worker: api.Worker{NoSession: true}}}, b.now()
	for p := range b.workers {
		w := &workerSnapshot{
			Host: p.host, PID: p.pid, ConnectedSeconds: (now - p.connectedAt).Seconds(), Acks: p.acks, Failures: p.failures,
		}
		for s := range p.sessions {
			w.Slots += int(s.slots.Load())
			if answer, _ := s.prefetch.Load().(api.Prefetch); answer != "" && (w.Prefetch == "" || answer < w.Prefetch) { // in any order
				w.Prefetch = answer
			}
			for _, j := range s.overdue { // describe sorts them
				if j.revoked == api.RevokedCancelled {
					w.running = append(w.running, j)
				}
			}
		}
		all[p] = w
	}
	for _, e := range b.byMessage {
		var p *process
		if e.session != nil {
			p = e.session.process
		}
		if w := all[p]; w != nil && e.state == live {
			w.running = append(w.running, runningJob{e.m, e.deliveredAt, e.revoked})
		}
	}
	return all, now
}

func (w *workerSnapshot) describe(now instant) api.Worker {
	slices.SortFunc(w.running, func(x, y runningJob) int {
		return cmp.Or(cmp.Compare(y.revoked, x.revoked), cmp.Compare(x.deliveredAt, y.deliveredAt), cmp.Compare(x.m.Queue, y.m.Queue), cmp.Compare(x.m.Seq, y.m.Seq))
	})
	w.Running, w.Jobs = len(w.running), []api.WorkerJob{}
	for _, j := range w.running[:min(w.Running, api.MaxWorkerJobs)] {
		w.Jobs = append(w.Jobs, api.WorkerJob{
			Queue: j.m.Queue, Seq: j.m.Seq, Key: j.m.Key, ID: j.m.ID, Kind: j.m.Kind, Attempt: j.m.Attempt,
			RunningSeconds: (now - j.deliveredAt).Seconds(), Revoked: j.revoked,
		})
	}
	return w.Worker
}
