package embedded

import (
	"context"
	"fmt"
	"math"
	"runtime/pprof"
	"slices"
	"strings"
	"time"
)

const (
	// probeInterval is the pause between two probes of a running server.
	probeInterval = 5 * time.Second

	// The watchdog checks a call that has not returned once per checkInterval. It counts checks instead of reading the
	// clock, so that the time for which the process was suspended does not count.
	checkInterval = time.Second
	// graceChecks is how many checks pass before the watchdog looks at the goroutines, which pauses the process.
	graceChecks = 15
	// idleChecks is how often the watchdog must then find the server idle to call it deadlocked.
	idleChecks = 5
	// maxChecks is how long a call may take even if the server is working, because it may be in an endless loop.
	maxChecks = 600
	// noLimit replaces maxChecks for a start, which takes as long as the size of the store requires.
	noLimit = math.MaxInt
)

// OnStuck arranges for f to be called, in its own goroutine, if the server gets stuck. The error says how. A stuck
// server has lost its connections, cannot be stopped, and keeps its store locked, so the process must exit.
func (s *Server) OnStuck(f func(error)) {
	context.AfterFunc(s.stuck, func() { f(context.Cause(s.stuck)) })
}

// probe reads the state of every stream at intervals, until ctx ends. That takes the locks of the server, its streams
// and their stores, and so reveals a deadlock that none of the supervisor's calls would meet.
func (s *Server) probe(ctx context.Context) {
	for {
		select {
		case <-time.After(probeInterval):
		case <-ctx.Done():
			return
		}
		if ns := s.running.Load(); ns != nil {
			s.await("report its streams", maxChecks, func() { _, _ = ns.Jsz(nil) }) // only the wait matters
		}
	}
}

// await makes a call into the server, and waits until it returns or the server is stuck. In the second case the call's
// goroutine is left behind. action completes "it did not", and limit is maxChecks or noLimit.
//
// A slow server is not a stuck one. While a call waits for a slow disk or a busy processor, some goroutine of the
// server is in a system call or can run. If none is, nothing is left that could end the wait.
func (s *Server) await(action string, limit int, call func()) {
	if s.stuck.Err() != nil {
		return
	}
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		call()
	}()
	for checks, idle := 1, 0; ; checks++ {
		select {
		case <-returned:
			return
		case <-s.stuck.Done():
			return
		case <-time.After(checkInterval):
		}
		if checks <= graceChecks {
			continue
		}
		stacks := s.stacks()
		if !slices.ContainsFunc(stacks, isWorking) {
			idle++
		}
		if idle == idleChecks || checks == limit {
			s.giveUp(fmt.Errorf("the embedded NATS server is stuck: it did not %s within %s. The agent must be restarted", action, time.Duration(checks)*checkInterval), stacks)
			return
		}
	}
}

// giveUp declares the server stuck, which closes its connections. It logs where the server waits for locks, for a
// report to the authors of NATS.
func (s *Server) giveUp(cause error, stacks []string) {
	const maxLogged = 32
	locked := slices.DeleteFunc(stacks, func(stack string) bool { return !strings.Contains(stateOf(stack), "Mutex") })
	s.log.Error(cause.Error(), "goroutines", strings.Join(locked[:min(len(locked), maxLogged)], "\n\n"))
	s.declareStuck(cause)
}

// serverStacks returns the stack traces of all goroutines that are in the code of nats-server, taken at one instant.
func serverStacks() []string {
	var dump strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&dump, 2) // a Builder cannot fail
	return slices.DeleteFunc(strings.Split(dump.String(), "\n\n"), func(stack string) bool {
		return !strings.Contains(stack, "github.com/nats-io/nats-server/v2/server.")
	})
}

// stateOf returns the state in the first line of a stack trace, such as "select, 2 minutes".
func stateOf(stack string) string {
	_, rest, _ := strings.Cut(stack, "[")
	state, _, _ := strings.Cut(rest, "]")
	return state
}

// isWorking reports whether a goroutine will go on without another goroutine, a timer or a client. An unknown state
// counts as work.
func isWorking(stack string) bool {
	state := stateOf(stack)
	return !slices.ContainsFunc([]string{"sync.", "semacquire", "chan ", "select", "sleep", "IO wait"}, func(waiting string) bool {
		return strings.HasPrefix(state, waiting)
	})
}
