//go:build long

package behaviour

import (
	"context"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// shopApp is a web app and a worker. The sleeps keep requests and jobs under way when the signal comes.
const shopApp = `
import os, time
import fairlead_client as fairlead

def web(environ, respond):
    time.sleep(0.05)
    fairlead.publish("q", "an order")
    respond("204 No Content", [])
    return []

@fairlead.work("q", concurrency=4)
def handle(job):
    time.sleep(0.2)
    os.write(1, b"worked\n")
`

func TestRunCommandLosesNothingUnderLoad(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, dir := harness.StartNATS(t), harness.TempDir(t)
	const queues = "queues: [{name: q, history: 1h}]"
	file := configFile(t, "nats: {url: "+server.URL+"}\n"+queues)
	client, _ := filepath.Abs("../../clients/python")
	if err := os.WriteFile(dir+"/shop.py", []byte(shopApp), 0o600); err != nil {
		t.Fatal(err)
	}
	wrap := func(app ...string) *harness.WrappedApp {
		cmd := exec.Command("setsid", append([]string{harness.Fairlead, "run", "--config", file, "--"}, app...)...)
		return &harness.WrappedApp{Process: harness.Start(t, app[0], cmd, "PYTHONPATH="+client+":"+dir, "PYTHONDONTWRITEBYTECODE=1")}
	}
	observer := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: queues})
	web, worker := wrap("gunicorn", "--workers", "3", "--bind", "unix:"+dir+"/web.sock", "shop:web"), wrap("python3", "-m", "shop")

	browser := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", dir+"/web.sock")
	}}}
	harness.Eventually(t, "gunicorn listens", harness.Timeout, func() bool { return strings.Count(web.Stderr.String(), "Booting worker") == 3 })
	var accepted, failed atomic.Int64
	var load sync.WaitGroup
	for range 6 {
		load.Go(func() {
			for {
				answer, err := browser.Get("http://shop/")
				if err != nil {
					return // gunicorn no longer listens
				}
				_ = answer.Body.Close()
				if answer.StatusCode == http.StatusNoContent {
					accepted.Add(1)
				} else {
					failed.Add(1)
				}
			}
		})
	}
	harness.Eventually(t, "jobs flow", harness.Timeout, func() bool { return strings.Count(worker.Stdout.String(), "worked") >= 12 })
	for _, w := range []*harness.WrappedApp{web, worker} {
		for _, pid := range append(w.Members(), w.Cmd.Process.Pid) {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
	}
	harness.Equal(t, "gunicorn's exit code", web.Wait(harness.Timeout), 0)
	harness.Equal(t, "the worker's exit code", worker.Wait(harness.Timeout), 0)
	load.Wait()
	harness.Equal(t, "failed requests", failed.Load(), 0)
	worked := strings.Count(worker.Stdout.String(), "worked")
	harness.Eventually(t, "every accepted job is done or waits", harness.Timeout, func() bool {
		return len(observer.ListJobs("state=done")) == worked && int(observer.Queue("q").Waiting) == int(accepted.Load())-worked
	})
	harness.Equal(t, "jobs that lost an attempt", len(observer.ListJobs("state=retrying")), 0)
	for state, attempts := range map[string]int{"waiting": 0, "done": 1} {
		for _, job := range observer.ListJobs("state=" + state) {
			harness.Equal(t, "attempts of a job that is "+state, job.Attempt, attempts)
		}
	}
}
