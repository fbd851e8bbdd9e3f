package command

import (
	"fmt"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestProcessorsFollowTheLoad(t *testing.T) {
	for name, x := range map[string]struct {
		first load // of the first second; the process is idle afterwards
		want  string
	}{
		"single jobs":              {load{cpu: 0.55, queue: 0.5}, "[]"},
		"a flood":                  {load{cpu: 1, queue: 40}, "[50ms true 3s false]"},
		"one long computation":     {load{cpu: 1}, "[50ms true 3s false]"},
		"a flood beside much load": {load{cpu: 0.3, queue: 40}, "[50ms true 3s false]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, stopping := time.Now(), make(chan struct{})
			time.AfterFunc(time.Minute, func() { close(stopping) })
			measure := func() load {
				if time.Since(began) <= time.Second {
					return x.first
				}
				return load{}
			}
			var changes []any
			followLoad(stopping, measure, func(all bool) { changes = append(changes, time.Since(began), all) })
			if got := fmt.Sprint(changes); got != x.want {
				t.Errorf("%s: got %s, want %s", name, got, x.want)
			}
		})
	}
}

func TestTheLoadMeterSeesWaitingGoroutines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	meter := newLoadMeter()
	var crowd sync.WaitGroup
	for range 200 {
		crowd.Go(func() {
			for range 1000 {
				runtime.Gosched()
			}
		})
	}
	crowd.Wait()
	if l := meter.measure(); l.queue < busyQueue || l.cpu <= 0 {
		t.Errorf("200 goroutines on one processor gave %+v", l)
	}
}

func TestTheOperatorsProcessorsStay(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	t.Setenv("GOMAXPROCS", "3")
	defer paceProcessors()()
	if n := runtime.GOMAXPROCS(0); n != 3 {
		t.Errorf("the process has %d processors", n)
	}
}

// The embedded NATS server starts one API worker for each processor, and never adds more.
func TestTheAgentStartsOnAllProcessors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	t.Setenv("GOMAXPROCS", "")
	s := newShell(t, nil)
	code := s.runInBackground("run", "--config", writeConfig(t, goodConfig))
	waitFor(t, "the idle agent to use one processor", func() bool { return runtime.GOMAXPROCS(0) == 1 })
	s.signals <- syscall.SIGTERM
	<-code
	if n := s.agents.last.processorsAtStart; n != 3 {
		t.Errorf("the agent started on %d of 3 processors", n)
	}
}
