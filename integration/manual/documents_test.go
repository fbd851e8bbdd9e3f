package manual

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	documentSlots  = 4
	slotsPerWorker = 2
	smallDocument  = 10 // words
	largeDocument  = 500
	longestAnswer  = 12
	refillPerToken = 24 * time.Hour / 100_000 // of a tenant's budget
)

// documents is the running example in examples/documents.
type documents struct {
	exampleApp
	used      map[string]int // by tenant: the tokens that its steps use if each runs once
	uploads   int
	calls     int          // those steps
	places    map[int]bool // the places in line that documents have shown
	estimated bool         // a document has shown an expected start
}

type document struct {
	ID, State  string
	Attempt    int
	Place      *int
	ExpectedAt string              `json:"expected_at"`
	Steps      []api.Step          // without signals
	WaitingFor []api.AwaitedSignal `json:"waiting_for"`
	Output     struct{ Title, Keywords, Summary string }
}

func unfinished(doc document) bool { return doc.State != "done" }

// modelBill is the mock model's account. Calls counts the payments by "document/step".
type modelBill struct {
	Calls           map[string]int
	Tokens, Refused int
}

func (b modelBill) repeats() (n int) {
	for _, paid := range b.Calls {
		n += paid - 1
	}
	return n
}

// upload stores a document that repeats one word, and returns its path. The title is three of those words.
func (d *documents) upload(tenant string, words int) string {
	d.t.Helper()
	var doc document
	path := "/tenants/" + tenant + "/documents"
	d.request("POST", path, strings.Repeat("word ", words), http.StatusAccepted, &doc)
	d.used[tenant] += words + 3
	d.uploads++
	d.calls++
	return path + "/" + doc.ID
}

// approve lets a document get its one keyword and its summary.
func (d *documents) approve(path string, words int) {
	d.t.Helper()
	d.request("POST", path+"/approve", "", http.StatusOK, new(any))
	d.used[strings.Split(path, "/")[2]] += 2*words + 1 + min(words, longestAnswer)
	d.calls += 2
}

// balances waits until all documents are done. It returns when each tenant's daily budget would be full if the tokens
// that its steps have used were refunded. That time moves only if the tenant pays another amount.
func (d *documents) balances() map[string]time.Time {
	d.t.Helper()
	harness.Eventually(d.t, "all documents are done", 2*harness.Timeout, func() bool { return d.count(unfinished) == 0 })
	agent := client.New(regexp.MustCompile(`FAIRLEAD_SOCKET=unix://(\S+/)`).FindStringSubmatch(d.process.Stdout.String())[1] + "admin.sock")
	defer agent.Close()
	balances := map[string]time.Time{}
	for name, used := range d.used {
		tenant, err := agent.Tenant(d.t.Context(), "documents", name)
		if err != nil || len(tenant.Budgets) != 1 {
			d.t.Fatalf("want one budget for %s: %+v, %v", name, tenant, err)
		}
		balances[name] = tenant.Budgets[0].FullAt.Add(-time.Duration(used) * refillPerToken)
	}
	return balances
}

// overpaid returns how many tokens each tenant has paid beyond its use since the given balances. It omits zeros.
func (d *documents) overpaid(before map[string]time.Time) map[string]int {
	d.t.Helper()
	extra := map[string]int{}
	for name, now := range d.balances() {
		if tokens := int(now.Sub(before[name]).Round(refillPerToken) / refillPerToken); tokens != 0 {
			extra[name] = tokens
		}
	}
	return extra
}

// declineFirstUploads gives each tenant one declined document, whose title keeps its budget from filling up for minutes.
func (d *documents) declineFirstUploads(tenants []string) {
	d.t.Helper()
	for _, tenant := range tenants {
		d.request("POST", d.upload(tenant, largeDocument)+"/decline", "", http.StatusOK, new(any))
	}
}

// approveAfterWait uploads large documents, and approves them together once all are waiting. Without the budget, four
// slots would spend the remaining 18,000 tokens faster than the quota allows.
func (d *documents) approveAfterWait(tenants []string) {
	d.t.Helper()
	paths := make([]string, 18)
	for i := range paths {
		paths[i] = d.upload(tenants[i%len(tenants)], largeDocument)
	}
	harness.Eventually(d.t, "all documents wait for their approval", harness.Timeout, func() bool {
		return d.count(func(doc document) bool { return doc.State == "retrying" && len(doc.WaitingFor) == 1 }) == len(paths)
	})
	d.request("POST", strings.Replace(paths[0], tenants[0], tenants[1], 1)+"/approve", "", http.StatusNotFound, new(any))
	for _, path := range paths {
		d.approve(path, largeDocument)
	}
}

func (d *documents) of(tenant string) (own []document) {
	d.t.Helper()
	d.request("GET", "/tenants/"+tenant+"/documents", "", http.StatusOK, &own)
	for i, doc := range own {
		own[i].Steps = slices.DeleteFunc(doc.Steps, func(step api.Step) bool { return step.Signal })
		if doc.Place != nil {
			d.places[*doc.Place] = true
		}
		d.estimated = d.estimated || doc.ExpectedAt != ""
	}
	return own
}

func (d *documents) all() (all []document) {
	d.t.Helper()
	for _, tenant := range slices.Sorted(maps.Keys(d.used)) {
		all = append(all, d.of(tenant)...)
	}
	return all
}

func (d *documents) count(matches func(document) bool) int {
	d.t.Helper()
	return len(slices.DeleteFunc(d.all(), func(doc document) bool { return !matches(doc) }))
}

func (d *documents) bill() (bill modelBill) {
	d.t.Helper()
	d.request("GET", "/bill", "", http.StatusOK, &bill)
	return bill
}

// keepBusy uploads small documents for one tenant until they fill the slots twice.
func (d *documents) keepBusy() {
	d.t.Helper()
	for n := d.count(unfinished); n < 2*documentSlots; n++ {
		d.approve(d.upload("acme", smallDocument), smallDocument)
	}
}

// replaceWorker signals the worker that was started last, and waits for its successor. It first waits until each worker
// runs a job that has stored between least and most steps.
func (d *documents) replaceWorker(signal syscall.Signal, least, most int) {
	d.t.Helper()
	workers := func() [][]string {
		return regexp.MustCompile(`Started worker (\d+)\n`).FindAllStringSubmatch(d.process.Stdout.String(), -1)
	}
	harness.Eventually(d.t, "both workers are in the middle of a job", harness.Timeout, func() bool {
		d.keepBusy()
		midway := func(doc document) bool {
			return doc.State == "running" && least <= len(doc.Steps) && len(doc.Steps) <= most
		}
		return d.count(midway) > slotsPerWorker
	})
	before := workers()
	pid, err := strconv.Atoi(before[len(before)-1][1])
	if err == nil {
		err = syscall.Kill(pid, signal)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	harness.Eventually(d.t, "a new worker", harness.Timeout, func() bool { return len(workers()) > len(before) })
}

func (d *documents) logged(text string) bool {
	return strings.Contains(d.process.Stderr.String(), text)
}

// finishStartedJobs waits for the jobs that have stored steps now, and checks that none of those steps is paid again.
// It reports whether one of the jobs has needed a second attempt.
func (d *documents) finishStartedJobs() (retried bool) {
	d.t.Helper()
	started := slices.DeleteFunc(d.all(), func(doc document) bool { return len(doc.Steps) == 0 })
	before := d.bill()
	wasStarted := func(doc document) bool {
		return slices.ContainsFunc(started, func(other document) bool { return other.ID == doc.ID })
	}
	harness.Eventually(d.t, "the started jobs are done", harness.Timeout, func() bool {
		return d.count(func(doc document) bool { return wasStarted(doc) && unfinished(doc) }) == 0
	})
	after := d.bill()
	for _, doc := range started {
		for _, step := range doc.Steps {
			call := doc.ID + "/" + step.Name
			harness.Equal(d.t, "payments for the stored step "+call, after.Calls[call], before.Calls[call])
		}
	}
	return d.count(func(doc document) bool { return wasStarted(doc) && doc.Attempt > 1 }) > 0
}

func TestExampleDocuments(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := &documents{exampleApp: startExampleApp(t, "documents"), used: map[string]int{}, places: map[int]bool{}}
	d.request("POST", "/tenants/acme/documents", strings.Repeat("word ", 501), http.StatusBadRequest, new(any))
	tenants := []string{"acme", "globex", "initech", "hooli"}
	d.declineFirstUploads(tenants)
	start := d.balances()

	// A signal or an upload can miss the moment that it aims at, so each phase goes on until it has had its effect.
	harness.Eventually(t, "a deploy pauses a job", harness.Timeout, func() bool {
		d.replaceWorker(syscall.SIGTERM, 0, 1)
		return d.logged("its worker stopped before step")
	})
	harness.Eventually(t, "a job gives way to a quiet tenant", harness.Timeout, func() bool {
		d.keepBusy()
		if !slices.ContainsFunc(d.of("globex"), unfinished) {
			d.approve(d.upload("globex", smallDocument), smallDocument)
		}
		return d.logged("gave way before step")
	})
	harness.Equal(t, "tokens overpaid through deploys", fmt.Sprint(d.overpaid(start)), "map[]")
	harness.Equal(t, "steps that a deploy or giving way has repeated", d.bill().repeats(), 0)

	kills := 0
	harness.Eventually(t, "a kill interrupts a job that has a stored step", harness.Timeout, func() bool {
		d.replaceWorker(syscall.SIGKILL, 1, 2)
		kills++
		return d.finishStartedJobs()
	})

	const estimate = smallDocument + longestAnswer
	extra, repeats := d.overpaid(start), d.bill().repeats()
	if cutOff := extra["acme"] / estimate; extra["acme"]%estimate != 0 || cutOff < repeats || cutOff > kills*slotsPerWorker {
		t.Errorf("after %d kills and %d repeated calls, tenants overpaid %v; want %d for each step that was cut off", kills, repeats, extra, estimate)
	}

	start = d.balances()
	d.approveAfterWait(tenants)
	harness.Equal(t, "tokens overpaid under the quota", fmt.Sprint(d.overpaid(start)), "map[]")
	if len(d.places) < documentSlots || !d.estimated {
		t.Errorf("the waiting documents had the places %v, and an expected start: %v", d.places, d.estimated)
	}

	bill := d.bill()
	harness.Equal(t, "documents with their output", d.count(func(doc document) bool { return doc.Output.Title == "word word word" }), d.uploads)
	harness.Equal(t, "declined documents", d.count(func(doc document) bool { return doc.Output.Summary == "" }), len(tenants))
	harness.Equal(t, "answers with 429", bill.Refused, 0)
	harness.Equal(t, "paid steps", len(bill.Calls), d.calls)
	harness.Equal(t, "repeated steps", bill.repeats(), repeats)
	t.Logf("%d documents, %d kills, %d steps paid again, %d tokens billed, overpaid: %v", d.uploads, kills, repeats, bill.Tokens, extra)
	d.process.Signal(harness.SIGTERM)
	harness.Equal(t, "exit code", d.process.Wait(harness.Timeout), 0)
}
