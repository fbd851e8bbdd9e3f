package command

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// devShell is a shell with a real dev agent, which runs until the test ends.
type devShell struct {
	*shell
	socket string
}

func newDevShell(t *testing.T) devShell {
	t.Helper()
	agent, code := realShell(t), make(chan int, 1)
	ctx, cancel := context.WithCancel(context.Background()) // the test's own context ends before the cleanup
	go func() { code <- agent.app.run(ctx, []string{"run", "--dev", "--no-dashboard"}) }()
	t.Cleanup(func() {
		defer cancel()
		agent.signals <- syscall.SIGTERM
		if got := <-code; got != 0 {
			t.Errorf("the agent's exit code is %d\n%s", got, agent.errs.String())
		}
	})
	waitFor(t, "the welcome", func() bool { return strings.Contains(agent.out.String(), "/v1/settle\n") || len(code) > 0 })
	match := regexp.MustCompile(`^FAIRLEAD_SOCKET=unix://(/\S+)\n`).FindStringSubmatch(agent.out.String())
	if match == nil {
		t.Fatalf("stdout: %s\nstderr: %s", agent.out.String(), agent.errs.String())
	}
	s := devShell{realShell(t), match[1]}
	s.env["FAIRLEAD_SOCKET"] = s.socket
	return s
}

// take starts the next job of the default queue.
func (s devShell) take() (d api.Delivery) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.mustRun(0, "pull", "default", "--wait", "30s")), &d); err != nil {
		s.t.Fatal(err)
	}
	return d
}

// report makes a call about the delivery d, and checks the status of the response.
func (s devShell) report(d api.Delivery, status int, method, path, body string) {
	s.t.Helper()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", s.socket)
	}}
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://agent/v1/messages/"+d.Token+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != status {
		s.t.Fatalf("%s %s: status %d, want %d", method, path, response.StatusCode, status)
	}
}

func TestCommandsShowKeepAndEraseSteps(t *testing.T) {
	s := newDevShell(t)
	s.mustRun(0, "publish", "default", "--key", "acme", "--id", "report", "--header", "Region=eu", "the payload")
	step := "/steps/" + url.PathEscape("read\x1b[2J\nstate")
	d := s.take()
	s.report(d, http.StatusCreated, "PUT", step, `{"pages":3}`)
	check := func(command string, withPayload bool) {
		t.Helper()
		out := s.mustRun(0, strings.Fields(command)...)
		if !regexp.MustCompile(`(?m)^step +\d{4}-\S+Z read\\x1b\[2J\\nstate$`).MatchString(out) {
			t.Errorf("%s does not show the step's name as text:\n%s", command, out)
		}
		for _, text := range []string{`{"pages":3}`, "the payload", "region: eu"} {
			if strings.Contains(out, text) != withPayload {
				t.Errorf("%s: want %q in the output to be %v:\n%s", command, text, withPayload, out)
			}
		}
	}
	check(fmt.Sprint("job default ", d.Seq), false)
	check(fmt.Sprint("job default --payload ", d.Seq), true)
	check("job default --id report", false)
	check("job default --id report --payload", true)

	s.report(d, http.StatusNoContent, "POST", "/reject", "")
	check(fmt.Sprint("job default --wait --payload ", d.Seq), true)
	s.mustRun(0, "dead", "retry", "default", "--all")
	d = s.take()
	s.report(d, http.StatusOK, "PUT", step, "0") // the step was kept
	s.report(d, http.StatusNoContent, "POST", "/reject", "")
	s.mustRun(0, "dead", "retry", "default", "--all", "--restart")
	d = s.take()
	s.report(d, http.StatusCreated, "PUT", step, "0")
	s.report(d, http.StatusNoContent, "POST", "/ack", "")

	s.mustRun(0, "publish", "default", "--key", "globex", "x")
	d = s.take()
	s.report(d, http.StatusCreated, "PUT", "/steps/a", "1")
	s.report(d, http.StatusCreated, "PUT", "/steps/b", "2")
	s.report(d, http.StatusNoContent, "POST", "/snooze?delay=1h", "")
	if out := s.mustRun(0, "erase", "default", "globex", "--yes"); !strings.Contains(out, "steps deleted: 2\n") {
		t.Errorf("erase printed:\n%s", out)
	}
}

func TestAJobsForecastIsWordedAsAnEstimate(t *testing.T) {
	at := time.Date(2027, time.March, 1, 12, 0, 30, 400e6, time.UTC)
	for _, c := range []struct {
		job  api.Job
		want string
	}{
		{api.Job{}, ""},
		{api.Job{Place: new(0)}, "place       next to start (estimate)\n"},
		{api.Job{Place: new(1), ExpectedAt: at}, "place       behind about 1 job of all tenants (estimate)\nexpected    to start around 2027-03-01T12:00:30Z (estimate)\n"},
		{api.Job{Place: new(2400), ExpectedAt: at, AtLeast: true}, "place       behind at least 2400 jobs of all tenants (estimate)\nexpected    to wait at least until 2027-03-01T12:00:30Z (estimate)\n"},
	} {
		var out strings.Builder
		c.job.State = api.JobWaiting
		printJob(&out, &c.job)
		if _, got, _ := strings.Cut(out.String(), "waiting\n"); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
