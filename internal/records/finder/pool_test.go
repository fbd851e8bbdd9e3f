package finder

import (
	"context"
	"encoding/json"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

const crowd = 4 * maxQueryWorkers

// startFollowers has a crowd wait for jobs of a leader that is silent until answer is closed. It counts the answers.
func startFollowers(t *testing.T, answer <-chan struct{}) (found, crowded *atomic.Int32) {
	found, crowded = new(atomic.Int32), new(atomic.Int32)
	ended, err := json.Marshal(tracker.Result{Found: []tracker.Found{{Job: api.Job{State: api.JobDone}}}})
	if err != nil {
		t.Fatal(err)
	}
	f := &Finder{Lead: func(context.Context, string, leader.Do) (*leader.Answer, error) {
		<-answer
		return &leader.Answer{Jobs: ended}, nil
	}}
	for range crowd {
		f.Follow(t.Context(), &config.Queue{Name: "q"}, &api.JobWait{Seq: 1}, time.Minute, func(job *api.Job, err error) {
			if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeOverloaded {
				crowded.Add(1)
			} else if job != nil {
				found.Add(1)
			}
		})
	}
	synctest.Wait()
	return found, crowded
}

func TestACrowdThatWaitsForItsTurnHasFewGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before, answer := runtime.NumGoroutine(), make(chan struct{})
		found, _ := startFollowers(t, answer)
		if grown := runtime.NumGoroutine() - before; grown > 2*maxQueryWorkers {
			t.Errorf("%d callers hold %d goroutines", crowd, grown)
		}
		close(answer)
		synctest.Wait()
		if found.Load() != crowd {
			t.Errorf("%d of %d callers got their job", found.Load(), crowd)
		}
	})
}

func TestACrowdIsRefusedWhileTheLeaderIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan struct{})
		defer close(answer)
		_, crowded := startFollowers(t, answer)
		time.Sleep(slotTimeout)
		synctest.Wait()
		if want := int32(crowd - maxConcurrentQueries); crowded.Load() != want {
			t.Errorf("%d callers were refused, want the %d that got no turn", crowded.Load(), want)
		}
	})
}

// While NATS is down, every request to the leader fails after four seconds.
func TestACrowdLearnsTogetherThatThereIsNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := &api.Error{Code: api.CodeBroker}
		f := &Finder{Lead: func(context.Context, string, leader.Do) (*leader.Answer, error) {
			time.Sleep(4 * time.Second)
			return nil, silent
		}}
		var told atomic.Int32
		note := func(_ *api.Job, err error) {
			if errors.Is(err, silent) {
				told.Add(1)
			}
		}
		for range crowd {
			f.Follow(t.Context(), &config.Queue{Name: "q"}, &api.JobWait{Seq: 1}, 5*time.Second, note)
			go func() { note(f.Job(t.Context(), config.Queue{Name: "q"}, 1, 0)) }()
		}
		time.Sleep(4 * time.Second)
		synctest.Wait()
		if told.Load() != 2*crowd {
			t.Errorf("%d of %d callers know after four seconds", told.Load(), 2*crowd)
		}
		time.Sleep(time.Minute)
	})
}

func TestOneFailedQueryDoesNotFailTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked, failed atomic.Int32
		f := &Finder{Lead: func(context.Context, string, leader.Do) (*leader.Answer, error) {
			if asked.Add(1) == 1 {
				time.Sleep(4 * time.Second)
				return nil, &api.Error{Code: api.CodeBroker}
			}
			time.Sleep(time.Second)
			return &leader.Answer{Jobs: []byte("{}")}, nil
		}}
		for range 100 {
			go func() {
				if _, err := f.Unfinished(t.Context(), "q", "", "id"); err != nil {
					failed.Add(1)
				}
			}()
		}
		time.Sleep(time.Minute)
		if failed.Load() != 1 {
			t.Errorf("%d queries have failed", failed.Load())
		}
	})
}
