package conformance

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// staysUnder checks the most memory that the agent has had. The chart allows 256 MiB.
func (a *agent) staysUnder(t *testing.T, mib int) {
	t.Helper()
	if runtime.GOOS != "linux" {
		return
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	kib, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	t.Logf("the agent took %d MiB", kib>>10)
	if kib>>10 >= mib {
		t.Errorf("want less than %d MiB", mib)
	}
}

// 10,000 callers, shared between the clients, wait for a job each, while workers and publishers go on. It runs by itself, as TestFlood does.
func TestACrowdWaits(t *testing.T) {
	longtest.Only(t)
	each := 10_000 / len(programs)
	a := newAgent(t, newBroker(t).url(), map[string][2]string{"crowd": {", history: 1h"}, "other": {", history: 1h"}})
	a.flood(t, "crowd", each*len(programs), "")
	var crowds []*worker
	for i, p := range programs {
		p.check(t)
		p.work = strings.Replace(p.work, "work", "crowd", 1)
		crowds = append(crowds, p.start(t, a.socket, fmt.Sprint("crowd:", i*each), each))
		crowds[i].await(1, "waiting") // all arrivals at once could have the agent refuse the short wait that says so
	}
	fresh := client.New(a.socket) // with no connection yet
	defer fresh.Close()
	if _, err := fresh.Publish(t.Context(), "other", client.Message{}); err != nil {
		t.Fatal(err)
	}
	a.serve(t, "other", 1, func(*client.Message) any { return nil })
	if open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", a.Pid())); len(open) > 500 {
		t.Errorf("the agent has %d open files", len(open))
	}
	a.serve(t, "crowd", each*len(programs), func(m *client.Message) any { return m.ID })
	for i, crowd := range crowds {
		if right := crowd.await(1, "stopped")[0].Handled; right != each {
			t.Errorf("%s: %d of %d callers got their own output", programs[i].name, right, each)
		}
	}
	a.staysUnder(t, 200)
}

// Programs such as curl hold a connection for each wait.
func TestWaitsLeaveRoomForWork(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const callers, room = 1500, 1024
	a := newAgent(t, "", map[string][2]string{"q": {", history: 1h"}})
	published, err := a.app.Publish(t.Context(), "q", client.Message{})
	if err != nil {
		t.Fatal(err)
	}
	statuses := make(chan int, callers)
	for range callers {
		var conn net.Conn
		await(t, "a connection", func() bool { conn, err = net.Dial("unix", a.socket); return err == nil })
		defer conn.Close()
		// The answer to the first call shows that the agent has taken the connection.
		path, answers := fmt.Sprintf("GET /v1/queues/q/jobs/%d", published.Seq), bufio.NewReader(conn)
		status := func(query string) int {
			fmt.Fprintf(conn, "%s%s HTTP/1.1\r\nHost: agent\r\n\r\n", path, query)
			answer, err := http.ReadResponse(answers, nil)
			if err != nil {
				return 0
			}
			_, _ = io.Copy(io.Discard, answer.Body)
			return answer.StatusCode
		}
		if got := status(""); got != http.StatusOK {
			t.Fatalf("a lookup was answered %d", got)
		}
		go func() { statuses <- status("?wait=2m") }()
	}
	fresh := client.New(a.socket)
	defer fresh.Close()
	if _, err := fresh.Publish(t.Context(), "q", client.Message{}); err != nil {
		t.Fatal(err)
	}
	a.serve(t, "q", 2, func(*client.Message) any { return nil })
	served := 0
	for range callers {
		if <-statuses == http.StatusOK {
			served++
		}
	}
	if served != room {
		t.Errorf("%d waits were served, want %d", served, room)
	}
}

func TestLargeBodiesAndListsHaveABudget(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const jobs = 300 // more than a page takes
	a := newAgent(t, newBroker(t).url(), map[string][2]string{"q": {", history: 1h"}})
	var bomb bytes.Buffer
	packer := gzip.NewWriter(&bomb)
	for range 100 {
		_, _ = packer.Write(make([]byte, 1<<20))
	}
	_ = packer.Close()
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", a.socket) }}
	defer transport.CloseIdleConnections()
	eightTimes := func(call func()) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(call)
		}
		all.Wait()
	}
	eightTimes(func() {
		request, _ := http.NewRequest(http.MethodPost, "http://agent/v1/queues/q/messages", bytes.NewReader(bomb.Bytes()))
		request.Header.Set("Content-Encoding", "gzip")
		if answer, err := transport.RoundTrip(request); err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusRequestEntityTooLarge {
			t.Errorf("a body of 100 MiB: %v, %v", answer, err)
		}
	})
	a.staysUnder(t, 100)

	a.flood(t, "q", jobs, "")
	const atATime = 10 // a worker that ends waits only seconds for its last acks, and these are large
	for range jobs / atATime {
		a.serve(t, "q", atATime, func(*client.Message) any { return strings.Repeat("x", 60_000) })
	}
	eightTimes(func() {
		list := func() (*api.JobList, error) {
			return a.app.Jobs(t.Context(), "q", api.JobQuery{State: api.JobDone, Max: 1000})
		}
		page, err := list()
		for try := 1; try < 8 && isOverloaded(err); try++ { // on a busy machine, the others use the budget for longer than one waits
			page, err = list()
		}
		if err != nil || len(page.Jobs) < 250 || page.Next == "" {
			t.Errorf("a list is no full page: %v", err)
		}
	})
	a.staysUnder(t, 160)
}

func isOverloaded(err error) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Code == api.CodeOverloaded
}
