package history

import (
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func anyEntry(t *rapid.T) Entry {
	text := func() string { return rapid.String().Draw(t, "text") }
	job := api.Job{
		Seq: rapid.Uint64().Draw(t, "seq"), State: rapid.SampledFrom(api.JobStates()).Draw(t, "state"),
		ID: text(), Key: text(), Delayed: text(), Reason: text(), Priority: 2, Attempt: 1, EnqueuedAt: noon, EndedAt: noon.Add(1),
		Attempts: []api.JobAttempt{{Attempt: 1, StartedAt: noon, Agent: text(), Error: text()}, {Attempt: 2, EndedAt: noon}},
	}
	if rapid.Bool().Draw(t, "output") {
		job.Output, _ = json.Marshal([]string{text()})
	}
	return Entry{Job: job}
}

func TestBatchesGiveBackTheirEntries(t *testing.T) {
	const room = 8 << 10
	rapid.Check(t, func(t *rapid.T) {
		for entries := rapid.SliceOfN(rapid.Custom(anyEntry), 1, 60).Draw(t, "entries"); len(entries) > 0; {
			b := Pack(7, entries, room)
			contents, err := ParseContents(b.String())
			if err != nil || !reflect.DeepEqual(contents, b.Contents) || len(b.Body) > room {
				t.Fatalf("%d bytes, %v: %+v, want %+v", len(b.Body), err, contents, b.Contents)
			}
			for i := range b.Summaries {
				if job, err := Unpack(b.Body, Position(9, i)); err != nil || !reflect.DeepEqual(*job, entries[i].Job) {
					t.Fatalf("%v: %+v, want %+v", err, job, entries[i].Job)
				}
			}
			entries = entries[len(b.Summaries):]
		}
	})
}

func TestOutputsStayOnOneLineOrAreDropped(t *testing.T) {
	for output, want := range map[string]string{"{\n\"a\": \"<\"\n}": `{"a":"<"}`, "null": "null", "{": "", `"` + strings.Repeat("x", 2000) + `"`: ""} {
		b := Pack(1, []Entry{{Seq: 1, State: api.JobDone, Output: []byte(output)}}, 1000)
		job, err := Unpack(b.Body, 0)
		if err != nil || string(job.Output) != want || job.OutputDropped != (want == "") {
			t.Errorf("%.20q: %+v, %v", output, job, err)
		}
	}
}

func FuzzParseContents(f *testing.F) {
	whole := Contents{Term: 5, Summaries: []Summary{{Seq: 9}, {Seq: 3, End: api.JobDone, Key: "acme", ID: "order"}}}.String()
	for i := range len(whole) + 1 {
		f.Add(whole[:i])
	}
	f.Fuzz(func(t *testing.T, header string) {
		if contents, err := ParseContents(header); err == nil {
			new(Catalog).Add(1, contents)
			if again, err := ParseContents(contents.String()); err != nil || !reflect.DeepEqual(again, contents) {
				t.Errorf("%+v became %+v, %v", contents, again, err)
			}
		}
	})
}

func TestTheNewestLeadersEndCountsOnce(t *testing.T) {
	var c Catalog
	end := func(batch uint64, term int64, state api.JobState) {
		c.Add(batch, Contents{term, []Summary{{Seq: 17, End: state}}})
	}
	end(1, 1, api.JobDone) // never confirmed
	end(2, 2, api.JobCancelled)
	end(3, 2, api.JobCancelled) // repeated
	end(4, 1, api.JobDone)      // of the deposed leader, late
	if got := c.Ends(17); !slices.Equal(got, []uint64{Position(3, 0), Position(2, 0)}) {
		t.Errorf("ends at %v, want batches 3 and 2", got)
	}
	listed := slices.DeleteFunc(slices.Collect(c.Below(math.MaxUint64)), func(e End) bool { return !c.IsListed(e) })
	if len(listed) != 1 || listed[0].State != api.JobCancelled {
		t.Errorf("listed %+v, want one that is cancelled", listed)
	}
}

func TestMergeIgnoresWhatTheJournalNeverConfirmed(t *testing.T) {
	job := api.Job{State: api.JobRunning, Attempt: 2, EnqueuedAt: noon}
	for n := 3; n > 0; n-- {
		MergeAttempt(&job, api.JobAttempt{Attempt: n, StartedAt: noon, EndedAt: noon, Agent: "one", Error: "boom"})
	}
	want := []api.JobAttempt{{Attempt: 1, StartedAt: noon, EndedAt: noon, Agent: "one", Error: "boom"}, {Attempt: 2, StartedAt: noon, Agent: "one"}}
	if !slices.Equal(job.Attempts, want) || !IsComplete(&job) {
		t.Errorf("%+v, want %+v", job.Attempts, want)
	}
}

func TestABatchEndsAtEitherOfItsLimits(t *testing.T) {
	job := api.Job{Seq: 1, State: api.JobDead, Attempts: []api.JobAttempt{{Error: strings.Repeat("x", 1000)}}}
	entries, size := slices.Repeat([]Entry{{Job: job}}, 5), len(appendJob(nil, &job))
	for room, want := range map[int]int{size: 1, 3*size - 1: 2, 3 * size: 3} {
		if b := Pack(1, entries, room); len(b.Summaries) != want || len(b.Body) != want*size {
			t.Errorf("%d bytes take %d entries in %d bytes, want %d whole ones", room, len(b.Summaries), len(b.Body), want)
		}
	}
	job = api.Job{Seq: 1, State: api.JobDone, Key: strings.Repeat("k", 100), ID: strings.Repeat("i", 100)}
	for room, most := range map[int]int{30_000: 10_000, 1 << 20: 32 << 10} {
		if got := len(Pack(1, slices.Repeat([]Entry{{Job: job}}, 1000), room).String()); got > most || got < most/2 {
			t.Errorf("with %d bytes of room, the header has %d, want nearly %d", room, got, most)
		}
	}
}

func TestJobsWithTheSameSequenceStayApart(t *testing.T) {
	var c Catalog
	c.Add(1, Pack(1, []Entry{
		{Seq: 7, State: api.JobDead, Key: "before a restore"},
		{Seq: 7, State: api.JobDone, ID: "after it"},
		{Seq: 7, State: api.JobDone, ID: "after it"},
		{State: api.JobCancelled, Rank: 7},
		{Seq: 8, State: api.JobRunning},
		{Seq: 8, State: api.JobRunning},
		{Seq: 8, State: api.JobDone, Key: "acme"},
		{Seq: 8, State: api.JobDone}, // a repeated ack names no tenant
	}, batchBytes).Contents)
	for i, want := range []bool{true, false, true, true, false, false, false, true} {
		if end, latest := c.LatestAt(Position(1, i)); latest != want || latest && end.Delayed != (i == 3) {
			t.Errorf("entry %d is %+v, and the latest of its job: %t", i, end, latest)
		}
	}
	if !c.HasDone(7) || len(c.Ends(8)) != 2 || len(c.Steps(8)) != 2 {
		t.Errorf("job 7 is done: %t; job 8 has the ends %v and the steps %v", c.HasDone(7), c.Ends(8), c.Steps(8))
	}
}

func TestMergeRestoresWhateverANewLeaderLacks(t *testing.T) {
	whole := api.Job{State: api.JobDone, ID: "order", Attempt: 2, EnqueuedAt: noon, Attempts: []api.JobAttempt{
		{Attempt: 1, StartedAt: noon, EndedAt: noon, Agent: "one", Error: "boom"}, {Attempt: 2, StartedAt: noon, EndedAt: noon, Agent: "two"},
	}}
	another := whole
	another.EnqueuedAt = noon.Add(time.Hour)
	for name, forget := range map[string]func(*api.Job){
		"the message":       func(j *api.Job) { j.ID, j.EnqueuedAt = "", time.Time{} },
		"all attempts":      func(j *api.Job) { j.Attempt, j.Attempts = 0, nil },
		"the first attempt": func(j *api.Job) { j.Attempts = j.Attempts[1:] },
		"an agent":          func(j *api.Job) { j.Attempts[1].Agent = "" },
		"a start":           func(j *api.Job) { j.Attempts[1].StartedAt = time.Time{} },
	} {
		job := Shortened(whole)
		if forget(&job); !job.EnqueuedAt.IsZero() {
			Merge(&job, &another)
		}
		if IsComplete(&job) {
			t.Errorf("a job without %s counts as complete", name)
		}
		if Merge(&job, &whole); !reflect.DeepEqual(job, whole) || !IsComplete(&job) {
			t.Errorf("a job without %s becomes %+v", name, job)
		}
	}
}
