package conformance

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// kindsVariable lists the kinds for which a conformance program has handlers.
const kindsVariable = "FAIRLEAD_TEST_KINDS"

func TestHandlersByKind(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "a new kind survives a deploy", queue: ", history: 1h, retry: {max_attempts: 0, backoff: [200ms]}", run: deploy, pool: true},
		{name: "the grace saves its only attempt", queue: ", history: 1h, retry: {max_attempts: 1}, unknown_kind_grace: 15m", run: deployWithGrace, pool: true},
	})
}

func (s *scene) workerOfKinds(kinds string) *worker {
	s.Helper()
	return s.workerOfKindsAt(s.socket, kinds)
}

func (s *scene) workerOfKindsAt(socket, kinds string) *worker {
	s.Helper()
	p := s.program
	p.command = append([]string{"env", kindsVariable + "=" + kinds}, p.command...)
	return p.start(s.T, socket, s.queue, 2)
}

// An old worker fails the attempts of the kinds that it does not know, and a new one then runs them.
func deploy(s *scene) {
	const known, added = "mail.send", "Billing::Rechnung für"
	seqs := map[string]uint64{}
	for _, kind := range []string{known, added, "constructor", ""} {
		published, err := s.app.Publish(s.Context(), s.queue, client.Message{Data: []byte(quick), Kind: kind})
		if err != nil {
			s.Fatal(err)
		}
		seqs[kind] = published.Seq
	}
	lookUp := func(kind string) *api.Job {
		job, err := s.app.Job(s.Context(), s.queue, client.JobRef{Seq: seqs[kind]})
		if err != nil {
			s.Fatal(err)
		}
		return job
	}
	old := s.workerOfKinds(known + ",unused")
	for kind, says := range map[string]string{added: `the kind "` + added + `"`, "constructor": `the kind "constructor"`, "": "jobs without a kind"} {
		await(s.T, "an error whose first line has "+says, func() bool {
			for _, attempt := range lookUp(kind).Attempts {
				if line, _, _ := strings.Cut(attempt.Error, "\n"); strings.Contains(line, "no handler for "+says) {
					return true
				}
			}
			return false
		})
	}
	await(s.T, "the known kind is done", func() bool { return lookUp(known).State == api.JobDone })
	old.stop()
	s.workerOfKinds(added + ",,constructor")
	for kind := range seqs {
		await(s.T, "the job of the kind "+kind+" is done", func() bool { return lookUp(kind).State == api.JobDone })
		var handler string
		if output := lookUp(kind).Output; json.Unmarshal(output, &handler) != nil || handler != kind {
			s.Errorf("the job of the kind %q has the output %s", kind, output)
		}
	}
}

// Each client reports an unknown kind in the settlement's cause, and in the words that the manual lists. The worker still logs it.
// A proxy changes those words, so that only the cause can save the job.
func deployWithGrace(s *scene) {
	published, err := s.app.Publish(s.Context(), s.queue, client.Message{Data: []byte(quick), Kind: "sms"})
	if err != nil {
		s.Fatal(err)
	}
	lookUp := func() *api.Job {
		job, err := s.app.Job(s.Context(), s.queue, client.JobRef{Seq: published.Seq})
		if err != nil || job.State == api.JobDead {
			s.Fatalf("%+v, %v", job, err)
		}
		return job
	}
	socket := s.startProxy(func(r *http.Request) {
		if r.ContentLength != 0 {
			body, _ := io.ReadAll(r.Body) // after an error, the agent refuses the short body
			r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte("no handler"), []byte("NO HANDLER"))))
		}
	})
	old := s.workerOfKindsAt(socket, "mail")
	await(s.T, "the job is put off", func() bool { return strings.Contains(lookUp().SnoozeReason, "NO HANDLER for the kind") })
	await(s.T, "the worker logs it", func() bool { return strings.Contains(old.errs.String(), "no handler for the kind") })
	old.stop()
	s.workerOfKinds("sms")
	await(s.T, "the job is done", func() bool { return lookUp().State == api.JobDone })
}
