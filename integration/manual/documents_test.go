package manual

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	documentSteps  = 3
	documentSlots  = 4
	slotsPerWorker = 2
)

// documents is the running example in examples/documents.
type documents struct {
	exampleApp
	tenants map[string]bool
	tokens  int // what the uploads cost if each step is paid once
	uploads int
}

type document struct {
	ID, State  string
	Attempt    int
	Place      *int
	ExpectedAt string `json:"expected_at"`
	Steps      []string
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

func (d *documents) upload(tenant string, words int) {
	d.t.Helper()
	d.request("POST", "/tenants/"+tenant+"/documents", strings.Repeat("word ", words), http.StatusAccepted, new(any))
	d.tenants[tenant] = true
	d.tokens += documentSteps * words
	d.uploads++
}

func (d *documents) of(tenant string) (own []document) {
	d.t.Helper()
	d.request("GET", "/tenants/"+tenant+"/documents", "", http.StatusOK, &own)
	return own
}

func (d *documents) all() (all []document) {
	d.t.Helper()
	for _, tenant := range slices.Sorted(maps.Keys(d.tenants)) {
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
		d.upload("acme", 10)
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
			call := doc.ID + "/" + step
			harness.Equal(d.t, "payments for the stored step "+call, after.Calls[call], before.Calls[call])
		}
	}
	return d.count(func(doc document) bool { return wasStarted(doc) && doc.Attempt > 1 }) > 0
}

func TestExampleDocuments(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	d := &documents{exampleApp: startExampleApp(t, "documents"), tenants: map[string]bool{}}
	d.request("POST", "/tenants/acme/documents", strings.Repeat("word ", 501), http.StatusBadRequest, new(any))

	// A signal or an upload can miss the moment that it aims at, so each phase goes on until it has had its effect.
	harness.Eventually(t, "a deploy pauses a job", harness.Timeout, func() bool {
		d.replaceWorker(syscall.SIGTERM, 0, 1)
		return d.logged("its worker stopped before step")
	})
	harness.Eventually(t, "a job gives way to a quiet tenant", harness.Timeout, func() bool {
		d.keepBusy()
		if !slices.ContainsFunc(d.of("globex"), unfinished) {
			d.upload("globex", 10)
		}
		return d.logged("gave way before step")
	})
	harness.Equal(t, "steps that a deploy or giving way has repeated", d.bill().repeats(), 0)

	kills := 0
	harness.Eventually(t, "a kill interrupts a job that has a stored step", harness.Timeout, func() bool {
		d.replaceWorker(syscall.SIGKILL, 1, 2)
		kills++
		return d.finishStartedJobs()
	})

	// Without the budget, four slots would spend these 27,000 tokens faster than the quota allows.
	for i := range 18 {
		d.upload("tenant-"+strconv.Itoa(i%6), 500)
	}
	places, estimated := map[int]bool{}, false
	harness.Eventually(t, "all documents are done", 2*harness.Timeout, func() bool {
		all := d.all()
		for _, doc := range all {
			if doc.Place != nil {
				places[*doc.Place] = true
			}
			estimated = estimated || doc.ExpectedAt != ""
		}
		return !slices.ContainsFunc(all, unfinished)
	})
	if len(places) < documentSlots || !estimated {
		t.Errorf("the waiting documents had the places %v, and an expected start: %v", places, estimated)
	}

	bill := d.bill()
	harness.Equal(t, "documents with their output", d.count(func(doc document) bool { return doc.Output.Title == "word word word" }), d.uploads)
	harness.Equal(t, "answers with 429", bill.Refused, 0)
	harness.Equal(t, "paid steps", len(bill.Calls), documentSteps*d.uploads)
	if bill.repeats() > kills*slotsPerWorker {
		t.Errorf("%d steps were paid again, but %d kills can cut off only %d", bill.repeats(), kills, kills*slotsPerWorker)
	}
	t.Logf("%d documents, %d kills, %d steps paid again, %d tokens billed for %d", d.uploads, kills, bill.repeats(), bill.Tokens, d.tokens)
	d.process.Signal(harness.SIGTERM)
	harness.Equal(t, "exit code", d.process.Wait(harness.Timeout), 0)
}
