package command

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestRerunCopiesEachJobOnceAndGoesOnAfterARefusal(t *testing.T) {
	agent := clienttest.New(t)
	agent.KeptPayload = 3
	s := newShell(t, agent)
	for _, payload := range []string{"too long", "may"} {
		s.mustRun(0, "publish", "default", "--id", payload, payload)
	}
	s.mustRun(0, "pull", "default", "--max", "2", "--ack")
	expect.Equal(t, "the output", s.mustRun(exitFailure, "rerun", "default", "1", "2", "2"), "job 2 runs again as job 3\n")
	if errs := s.errs.String(); !strings.Contains(errs, "8 bytes") || !strings.Contains(errs, "1 of 2 jobs") {
		t.Errorf("the errors: %s", errs)
	}
	expect.Equal(t, "by id", s.mustRun(0, "rerun", "default", "--id", "may"), "job 2 runs again as job 4\n")
	for seq, want := range map[int]string{1: "no payload", 2: "may", 4: "may"} {
		if shown := s.mustRun(0, "job", "default", fmt.Sprint(seq), "--payload"); !strings.Contains(shown[strings.Index(shown, "enqueued"):], want) {
			t.Errorf("job %d lacks %q: %s", seq, want, shown)
		}
	}
	expect.Equal(t, "ended jobs", strings.Count(s.mustRun(0, "jobs", "default", "--since", "1h"), "\n"), 3)
	s.mustRun(2, "rerun", "default")
	s.mustRun(2, "rerun", "default", "2", "--id", "may")
}

// shellWithDoneJobs returns a shell whose agent has n done jobs, with the payloads "order 1" and so on.
func shellWithDoneJobs(t *testing.T, n int) (*shell, *clienttest.Agent) {
	agent := clienttest.New(t)
	agent.KeptPayload = 20
	for i := range n {
		agent.Put(0, "acme", fmt.Sprint("order ", i+1))
	}
	s := newShell(t, agent)
	s.mustRun(0, "pull", "default", "--max", fmt.Sprint(n), "--ack")
	return s, agent
}

func TestAListThatIsCutOffSaysSo(t *testing.T) {
	s, _ := shellWithDoneJobs(t, 1098)
	for flags, want := range map[string]string{
		"": "100 true", "--max 1000": "1000 true", "--all": "1098 false", "--all --max 500": "1098 false", "--contains ORDER --all": "1098 false",
		"--contains 1098": "1 false", "--slowest 3": "3 false",
	} {
		var list api.JobList
		if err := json.Unmarshal([]byte(s.mustRun(0, strings.Fields("jobs default -o json "+flags)...)), &list); err != nil {
			t.Fatal(err)
		}
		expect.Equal(t, flags, fmt.Sprint(len(list.Jobs), strings.Contains(s.errs.String(), "cut off")), want)
	}
}

func TestRerunAllCopiesTheOldestFirstAndResumes(t *testing.T) {
	s, agent := shellWithDoneJobs(t, 250)
	agent.Put(0, "acme", strings.Repeat("too long ", 3))
	s.mustRun(0, "pull", "default", "--ack")
	var done bulkReruns
	if err := json.Unmarshal([]byte(s.mustRun(exitFailure, "rerun", "default", "--all", "--since", "1h", "-o", "json")), &done); err != nil {
		t.Fatal(err)
	}
	for i, made := range done.Jobs {
		expect.Equal(t, "the copy", made, api.Rerun{Queue: "default", Of: uint64(i + 1), Seq: uint64(252 + i)})
	}
	if errs := s.errs.String(); len(done.Jobs) != 250 || !strings.Contains(errs, "--resume "+done.Token) || !strings.Contains(errs, "job 251 cannot run again") {
		t.Fatalf("%d copies; %s", len(done.Jobs), errs)
	}
	agent.Put(0, "acme", "a later order")
	s.mustRun(0, "pull", "default", "--max", "251", "--ack")
	expect.Equal(t, "the resumed run", s.mustRun(exitFailure, "rerun", "default", "--all", "--since", "1h", "--resume", done.Token),
		"0 jobs copied\n250 jobs skipped: copied before the interruption\n1 job skipped: cannot run again\n")
	expect.Equal(t, "another run", s.mustRun(0, "rerun", "default", "--all", "--contains", "order 250"), "1 job copied\n1 job skipped: a later rerun or retry is selected too\n")
	if errs := s.errs.String(); !strings.Contains(errs, "1 job had no payload to search") {
		t.Errorf("the errors: %s", errs)
	}
	for _, flags := range []string{"--kind a", "--all 1", "--all --resume x", "--all --resume=", "--all --state dead", "1 --contains a"} {
		s.mustRun(exitUsage, strings.Fields("rerun default "+flags)...)
	}
}

func TestARerunsTokenKeepsItsTimes(t *testing.T) {
	token := newRerunToken()
	token.until = time.UnixMicro(1_800_000_000_000_001)
	parsed, err := parseRerunToken(token.String())
	if err != nil || !parsed.began.Equal(token.began) || !parsed.until.Equal(token.until) {
		t.Errorf("%v is read as %+v, %v", token, parsed, err)
	}
}
