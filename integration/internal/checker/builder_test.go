package checker

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A historyBuilder builds a history without running any agent. Each call takes 10 ms, and the next begins 10 ms later.
type historyBuilder struct {
	history
	now moment
	seq uint64
}

func newHistoryBuilder() *historyBuilder {
	return &historyBuilder{queue: definition{levels: 3, history: true, window: longWindow, ackWait: time.Minute}, began: time.Now()}
}

func (s *historyBuilder) call() *call {
	c := &call{span: span{s.now + 10*time.Millisecond, s.now + 20*time.Millisecond}}
	s.now, s.calls = c.to, append(s.calls, c)
	return c
}

func (s *historyBuilder) sleep(d time.Duration) { s.now += d }

// overlapNextCall makes the next call overlap the previous call if overlap is true.
func (s *historyBuilder) overlapNextCall(overlap bool) {
	if overlap {
		s.now -= 15 * time.Millisecond
	}
}

func (s *historyBuilder) publish(m message) *publish {
	s.seq++
	m.name = fmt.Sprint("m", s.seq)
	c := s.call()
	p := &publish{call: c, request: c, message: m, seq: s.seq}
	if m.delay > 0 {
		p.seq, p.handle = 0, m.name
	}
	s.publishes = append(s.publishes, p)
	return p
}

// nextLine publishes a message in the same batch as the previous one.
func (s *historyBuilder) nextLine(m message) *publish {
	previous, p := s.publishes[len(s.publishes)-1], s.publish(m)
	p.span, p.request, p.batchIndex = previous.span, previous.request, previous.batchIndex+1
	return p
}

func (s *historyBuilder) emit(m message) *publish {
	m.event, m.dedup = true, api.DedupNone
	p := s.publish(m)
	p.seq = 0
	return p
}

// schedule is a call about a schedule that ticks at each full second.
func (s *historyBuilder) schedule(method, name string) *scheduleCall {
	c := &scheduleCall{call: s.call(), name: name, method: method, next: s.began.Add(tickInterval),
		version: message{name: fmt.Sprint("v", len(s.scheduleCalls)), tick: true}}
	s.scheduleCalls = append(s.scheduleCalls, c)
	return c
}

// deliverTick waits for the nth tick, and delivers it with the payload of a PUT.
func (s *historyBuilder) deliverTick(put *scheduleCall, n int) {
	at := time.Duration(n) * tickInterval
	s.now, s.seq = max(s.now, at), s.seq+1
	m := put.version
	m.id = put.name + "@" + s.began.Add(at).UTC().Format(time.RFC3339Nano)
	s.deliver(&publish{message: m}, 1).Seq = s.seq
}

// seqOf returns the sequence that the job has, or gets when it falls due.
func seqOf(p *publish) (seq uint64) {
	fmt.Sscanf(p.name, "m%d", &seq)
	return seq
}

func (s *historyBuilder) deliver(p *publish, attempt int) *delivery {
	d := &delivery{pull: &pull{call: s.call(), lease: longDuration}, Seq: seqOf(p), Key: p.key, ID: p.id, Priority: p.level,
		Lock: p.lock, LockLimit: p.limit, Attempt: attempt, MaxAttempts: s.queue.maxAttempts, Data: new(p.payload())}
	d.pull.deliveries = []*delivery{d}
	s.pulls = append(s.pulls, d.pull)
	return d
}

func (s *historyBuilder) settle(d *delivery, in intent, answer api.Status) *settlement {
	c := s.call()
	st := &settlement{call: c, intent: in, began: c.from, receivedBy: c.to, answer: answer}
	d.settlements = append(d.settlements, st)
	return st
}

// finish delivers a job for the first time, and settles it.
func (s *historyBuilder) finish(p *publish, result api.Result) *delivery {
	d := s.deliver(p, 1)
	s.settle(d, intent{result: result}, api.StatusOK)
	return d
}

// show is a lookup that finds the job in this state, or finds nothing if the state is empty.
func (s *historyBuilder) show(p *publish, state api.JobState) *read {
	r := &read{call: s.call(), target: selector{seq: p.seq, handle: p.handle}, complete: true}
	if p.id != "" {
		r.target, r.complete = selector{id: p.id}, false
	}
	if state != "" {
		r.jobs = []api.Job{{Seq: p.seq, Delayed: p.handle, Key: p.key, ID: p.id, Priority: p.level, State: state, NextAt: s.began.Add(p.from + p.delay)}}
	}
	for _, pulled := range s.pulls {
		if d := pulled.deliveries[0]; d.Seq == seqOf(p) && state != "" {
			r.jobs[0].Attempt = d.Attempt
		}
	}
	s.reads = append(s.reads, r)
	return r
}

func (s *historyBuilder) remove(state api.JobState, count int) *removal {
	r := &removal{call: s.call(), state: state, count: count}
	s.removals = append(s.removals, r)
	return r
}

func (s *historyBuilder) retry(p *publish) *retry {
	s.seq++
	r := &retry{call: s.call(), dead: seqOf(p), seq: s.seq}
	s.retries = append(s.retries, r)
	return r
}

// step stores a step, and records the value in the response.
func (s *historyBuilder) step(d *delivery, sent, shown string) {
	d.stepCalls = append(d.stepCalls, &stepCall{call: s.call(), name: "a", sent: sent, shown: map[string]string{"a": shown}})
}

func (s *historyBuilder) fault(kind faultKind) { s.faults = append(s.faults, fault{s.call(), kind}) }

// either returns ifLegal in the legal version of a test case, and ifBroken in the broken version.
func either[T any](legal bool, ifLegal, ifBroken T) T {
	if legal {
		return ifLegal
	}
	return ifBroken
}
