package conformance

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// referencePrograms take a queue, a seq, a key and an id. They name a job by that seq together with the key, and then
// together with the id. For each of job, wait, signal and cancel, they print "found" or "refused".
var referencePrograms = map[string][]string{
	"python": {"python3", "testdata/references.py"},
	"node":   {"node", "testdata/references.mjs"},
	"ruby":   {"ruby", "-I../ruby/lib", "testdata/references.rb"},
}

// Sequences are easy to guess, so a client must not drop the key or the id beside one. It may refuse the combination.
func TestAReferenceFindsNoOtherJob(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const settings = ", history: 1h, steps: true, app_cancel: true"
	for _, p := range programs {
		if p.work != "work" {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			p.check(t)
			s := &scene{t, p, newAgent(t, "", map[string][2]string{"q": {settings}}), "q"}
			seq := s.putToFind()
			if got, want := s.tryReferences(seq, "globex", "d18"), strings.Repeat("refused\n", 8); got != want {
				t.Errorf("with another key and id:\n%s", got)
			}
			if job, err := s.app.Job(t.Context(), s.queue, client.JobRef{Seq: seq}); err != nil || job.State != api.JobWaiting || len(job.Steps) > 0 {
				t.Errorf("the job has changed: %+v, %v", job, err)
			}
			// Only Node takes a receipt, which has a seq and a key. The job has ended when the id is tried.
			if p.name == "node" {
				if got, want := s.tryReferences(seq, "acme", "d17"), strings.Repeat("found\n", 6)+"refused\nrefused\n"; got != want {
					t.Errorf("with the job's own key and id:\n%s", got)
				}
			}
		})
	}
}

func (s *scene) putToFind() uint64 {
	s.Helper()
	published, err := s.app.Publish(s.Context(), s.queue, client.Message{Key: "acme", ID: "d17"})
	if err != nil {
		s.Fatal(err)
	}
	return published.Seq
}

// tryReferences returns what the client's entry in referencePrograms prints.
func (s *scene) tryReferences(seq uint64, key, id string) string {
	s.Helper()
	if s.name == "go" {
		return s.tryInGo(client.JobRef{Seq: seq, Key: &key}) + s.tryInGo(client.JobRef{Seq: seq, ID: id})
	}
	command := referencePrograms[s.name]
	cmd := typedCommand(s.Context(), s.socket, command[0], command[1:]...)
	cmd.Args = append(cmd.Args, s.queue, strconv.FormatUint(seq, 10), key, id)
	out, err := testbinary.Adopt(cmd).CombinedOutput()
	if err != nil {
		s.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func (s *scene) tryInGo(ref client.JobRef) string {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	_, jobErr := s.app.Job(ctx, s.queue, ref)
	_, waitErr := s.app.Wait(ctx, s.queue, ref)
	_, signalErr := s.app.Signal(ctx, s.queue, ref, "go", true)
	_, cancelErr := s.app.CancelJob(ctx, s.queue, ref)
	var out strings.Builder
	for _, err := range []error{jobErr, waitErr, signalErr, cancelErr} {
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			fmt.Fprintln(&out, "found")
		} else {
			fmt.Fprintln(&out, "refused")
		}
	}
	return out.String()
}
