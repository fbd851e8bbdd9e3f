package worker

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/memnet"
	"github.com/fairlead/fairlead/internal/base/workhook"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// virtualApp is an app and its Poster in virtual time. A job's payload is the time that it takes, and its id is the status of
// its answer. Only an answer of 200 has a result.
type virtualApp struct {
	*Poster
	t                   *testing.T
	events, warnings    output
	began               time.Time
	pingStatus, pingFor atomic.Int64
	seen                int // the bytes of events that want has compared
}

func inVirtualApp(t *testing.T, pingStatus int64, test func(*virtualApp)) {
	synctest.Test(t, func(t *testing.T) {
		a := &virtualApp{t: t, began: time.Now()}
		a.pingStatus.Store(pingStatus)
		listener := memnet.Listen(1 << 20)
		server := &http.Server{Handler: a}
		go func() { _ = server.Serve(listener) }()
		defer func() { _ = server.Close() }()
		a.Poster = newTestPoster(t, t.Context(), "http://app/jobs", &a.warnings)
		a.app.dial = func(context.Context, string, string) (net.Conn, error) { return listener.Dial() }
		go a.health.supervise(t.Context(), func(allowed bool) { a.note(fmt.Sprint("pulls=", allowed)) })
		synctest.Wait()
		test(a)
	})
}

func (a *virtualApp) note(event string) { fmt.Fprintf(&a.events, "%s@%v ", event, time.Since(a.began)) }

func (a *virtualApp) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	event, status, takes := "ping", int(a.pingStatus.Load()), time.Duration(a.pingFor.Load())
	if r.Header.Get(api.HeaderKind) != pingKind {
		event = "job"
		status, _ = strconv.Atoi(r.Header.Get(api.HeaderID))
		takes, _ = time.ParseDuration(string(body))
	} else if r.Method != http.MethodPost || string(body) != "{}" || r.Header.Get(headerSecret) != testSecret {
		a.t.Errorf("the ping is a %s of %q, with %v", r.Method, body, r.Header)
	}
	a.note(event)
	select {
	case <-time.After(takes):
	case <-r.Context().Done():
		a.note("closed")
		return
	}
	if status == http.StatusOK {
		w.Header().Set(headerResult, "done")
	}
	w.WriteHeader(status)
}

// run handles a job, and notes its result.
func (a *virtualApp) run(ctx context.Context, m client.Message) {
	result, _, _ := strings.Cut(fmt.Sprint(a.handle(ctx, &m)), ":")
	synctest.Wait()
	a.note("(" + result + ")")
}

// want compares the events since its last call.
func (a *virtualApp) want(events string) {
	a.t.Helper()
	synctest.Wait()
	all := a.events.String()
	expect.Equal(a.t, "the events", strings.TrimSpace(all[a.seen:]), events)
	a.seen = len(all)
}

func TestAnAppThatIsDownTakesNoJobsAndIsReportedOnce(t *testing.T) {
	inVirtualApp(t, 502, func(a *virtualApp) {
		time.Sleep(700 * time.Millisecond)
		a.pingStatus.Store(403)
		a.run(a.t.Context(), client.Message{ID: "200"})
		time.Sleep(time.Second)
		a.pingStatus.Store(200)
		time.Sleep(time.Hour)
		a.want("ping@0s ping@500ms (the job was not sent)@700ms ping@1s ping@1.5s ping@2s pulls=true@2s")
		expect.Equal(a.t, "the warnings", a.warnings.String(), `fairlead: the worker takes no jobs until the app answers a ping: "HTTP 502"
fairlead: the worker takes no jobs until the app answers a ping: "HTTP 403"
fairlead: the app answers, so the worker takes jobs
`)
	})
}

func TestAJobWaitsForAPingAfterASilentSecond(t *testing.T) {
	inVirtualApp(t, 200, func(a *virtualApp) {
		a.want("ping@0s pulls=true@0s")
		for range 2 {
			time.Sleep(999 * time.Millisecond)
			a.run(a.t.Context(), client.Message{ID: "200"})
		}
		a.want("job@999ms (<nil>)@999ms job@1.998s (<nil>)@1.998s")
		time.Sleep(time.Second)
		a.run(a.t.Context(), client.Message{ID: "200"})
		a.want("ping@2.998s job@2.998s (<nil>)@2.998s")
		a.pingStatus.Store(502)
		time.Sleep(time.Second)
		a.run(a.t.Context(), client.Message{ID: "200"})
		a.want("ping@3.998s pulls=false@3.998s (the job was not sent)@3.998s")
	})
}

func TestAFailureWithoutAResultStopsThePullsUntilALaterPingIsDone(t *testing.T) {
	inVirtualApp(t, 200, func(a *virtualApp) {
		a.want("ping@0s pulls=true@0s")
		a.pingFor.Store(int64(3 * time.Second))
		go a.run(a.t.Context(), client.Message{ID: "500", Data: []byte("2s")})
		time.Sleep(time.Millisecond)
		a.run(a.t.Context(), client.Message{ID: "500"})
		time.Sleep(time.Hour)
		a.want("job@0s job@1ms pulls=false@1ms ping@1ms (HTTP 500)@1ms (HTTP 500)@2s ping@3.001s pulls=true@6.001s")
		expect.Equal(a.t, "the warnings", a.warnings.String(), "")
	})
}

func TestASlowPingDoesNotUseUpAJobsTimeLimit(t *testing.T) {
	inVirtualApp(t, 200, func(a *virtualApp) {
		a.want("ping@0s pulls=true@0s")
		a.pingFor.Store(int64(5 * time.Second))
		time.Sleep(time.Second)
		a.run(a.t.Context(), client.Message{ID: "200", TimeoutAt: time.Now().Add(2 * time.Second)})
		time.Sleep(time.Hour)
		a.want("ping@1s pulls=false@2s (the job was not sent)@2s pulls=true@6s")
	})
}

func TestTheRequestOfARevokedJobLastsUntilItsAnswerOrTheEndOfItsLease(t *testing.T) {
	for takes, want := range map[string]string{"20s": "job@0s (context deadline exceeded)@20s", "1h": "closed@1m0s"} {
		inVirtualApp(t, 200, func(a *virtualApp) {
			a.want("ping@0s pulls=true@0s")
			revoked, end := context.WithTimeout(a.t.Context(), time.Second)
			defer end()
			lease, end := context.WithTimeout(a.t.Context(), time.Minute)
			defer end()
			a.run(workhook.WithLease(revoked, lease), client.Message{ID: "200", Data: []byte(takes)})
			if events := a.events.String(); !strings.Contains(events, want) || a.Summary() != (Summary{Lost: 1}) {
				t.Errorf("%s, with %v; want %s", events, a.Summary(), want)
			}
		})
	}
}
