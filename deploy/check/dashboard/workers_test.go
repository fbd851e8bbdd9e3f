package dashboard

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"testing"
)

// pullAs opens a session for a worker process, and takes one job of the queue "reports".
func (a *agent) pullAs(host string) {
	a.t.Helper()
	send := func(method, path string, header http.Header) *http.Response {
		request, _ := http.NewRequestWithContext(a.t.Context(), method, "http://agent"+path, nil)
		request.Header = header
		answer, err := a.http.Transport.RoundTrip(request)
		if err != nil {
			a.t.Fatal(err)
		}
		a.t.Cleanup(func() { answer.Body.Close() })
		return answer
	}
	var opened struct{ Session string }
	answer := send("GET", "/v1/session", http.Header{"Fairlead-Process": {host}, "Fairlead-Host": {url.PathEscape(host)}, "Fairlead-Pid": {"4711"}})
	if err := json.NewDecoder(answer.Body).Decode(&opened); err != nil {
		a.t.Fatal(err)
	}
	send("POST", "/v1/capsules/reports/pull?wait=30s&lease=1h&session="+opened.Session, http.Header{"Fairlead-Slots": {"2"}})
}

func TestThePagesNameWorkersAndSkippedTicks(t *testing.T) {
	a := newAgent(t)
	program, _ := binary() // newAgent has checked it
	run := func(args ...string) {
		if out, err := exec.Command(program, append(args, "--admin-socket", filepath.Join(a.dir, "admin.sock"))...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	a.batch("reports", `{"data":"x","key":"globex","id":"stuck","kind":"reports.render"}`+"\n"+`{"data":"x"}`+"\n")
	run("schedules", "set", "reports", "sync", "--key", "acme", "--every", "1s", "--dedup", "unfinished")
	for _, host := range []string{"reports-worker-7f9c6d5b84-x2kqp", "reports-worker-7f9c6d5b84-x2kqp", "<i>laptop</i>"} {
		a.pullAs(host)
	}
	run("cancel", "reports", "--id", "stuck")
	b := open(t, a, "light")
	atBothWidths := func(name string) {
		for _, width := range []int64{phone, desktop} {
			b.resize(width)
			b.legible(fmt.Sprint(name, "-", width))
		}
	}
	b.show(a, "/agent")
	b.reads("#workers", "<i>laptop</i>, pid 4711")
	b.reads("#workers", "2 of 4") // two sessions of one process
	b.reads("#worker-jobs", "cancelled")
	atBothWidths("workers")
	b.click("#worker-jobs a", "acme")
	b.reads("#schedules", "because job sync@")
	atBothWidths("skipped")
	b.clean(a)
}
