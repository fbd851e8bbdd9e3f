package tracker

import (
	"cmp"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/selection"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

const (
	// maxScanJobs is how many jobs one query of a scan examines.
	maxScanJobs = 1024
	// scanReads is how many messages a scan reads at the same time. A message of the history holds many jobs.
	scanReads = 8
	// A scan skims the history once it has examined scanSample jobs, and at most one in rareMatches has matched. Frequent
	// matches fill the result before the skimmed jobs are reached.
	scanSample, rareMatches = 32, 16
	// maxConcurrentScans limits the scans that run at the same time. They have their own slots, so that no lookup and no
	// reservation of an id waits for them.
	maxConcurrentScans = 2
)

// Scan holds the filters of a [Query] that no index serves, so that the leader has to read every job that the other
// filters select.
type Scan struct {
	Reason   string `json:"reason,omitempty"`
	Error    string `json:"error,omitempty"`
	Group    string `json:"group,omitempty"`
	Contains string `json:"contains,omitempty"`
	// MinRunTime, unless it is nil, selects the ended jobs that ran at least so long.
	MinRunTime *time.Duration `json:"min_run_time,omitempty"`
	// RerunToken selects the copies that reruns with this token have made, and asks for [Found.Original].
	RerunToken string `json:"rerun_token,omitempty"`
	// Inputs asks for [Found.Input]. Use it only for done jobs, because other payloads may not fit into a result.
	Inputs bool `json:"inputs,omitempty"`
}

// Filters returns the names of the fields that are set, as users know them. A leader ignores a field that it does not
// know, so it confirms these in [Result.Applied].
func (s *Scan) Filters() (names []string) {
	if s == nil {
		return nil
	}
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"reason", s.Reason != ""}, {"error", s.Error != ""}, {"group", s.Group != ""}, {"contains", s.Contains != ""},
		{"slowest", s.MinRunTime != nil}, {"resume", s.RerunToken != ""}, {"rerun --all", s.Inputs},
	} {
		if f.set {
			names = append(names, f.name)
		}
	}
	return names
}

func (s *Scan) needsInputs() bool { return s.Contains != "" || s.RerunToken != "" || s.Inputs }

func (s *Scan) ranLongEnough(job *api.Job) bool {
	ran, known := job.RunTime()
	return s.MinRunTime == nil || known && ran >= *s.MinRunTime
}

// scanner answers one query of a scan.
type scanner struct {
	*search
	text selection.Text
	// skimmed has the result for each position in the history that skim has settled. It is nil before that call.
	skimmed map[uint64]*Found
}

// scanPage examines the next jobs, and returns up to s.Max that match. The result's Next and Unsearched cover exactly the
// same jobs, so a caller can add up the counts.
func (s *search) scanPage() (Result, error) {
	wanted, r, size := s.Max, Result{}, 0
	s.Max = maxScanJobs
	p, err := s.nextPage()
	if err != nil {
		return r, err
	}
	c := scanner{search: s, text: selection.NewText(s.Scan.Contains)}
	for rest := p.refs; len(rest) > 0; {
		if r.Next != nil && time.Until(s.deadline) < queryTimeout/2 {
			return r, nil
		}
		if examined := len(p.refs) - len(rest); c.skimmed == nil && examined >= scanSample && len(r.Found) <= examined/rareMatches {
			c.skimmed = c.skim(rest)
		}
		found, err := c.examineNext(rest)
		if err != nil {
			return r, err
		}
		for i, f := range found {
			switch {
			case f == nil:
			case f.unsearched:
				r.Unsearched++
			default:
				if size += s.finalize(f, rest[i].at); len(r.Found) > 0 && size > s.maxJobBytes() {
					return r, nil
				}
				r.Found = append(r.Found, *f)
			}
			if r.Next = &rest[i].at; len(r.Found) == wanted {
				return r, nil
			}
		}
		rest = rest[len(found):]
	}
	r.Next = p.next
	return r, nil
}

// examineNext reads the messages of the first locations in parallel. The result has an element for each location that
// it has covered, which is nil unless the job matches or could not be searched.
func (c scanner) examineNext(refs []ref) ([]*Found, error) {
	ends := make([]int, 0, scanReads) // where the locations of each message end
	for end := 1; end <= len(refs) && len(ends) < scanReads; end++ {
		if end == len(refs) || !inSameBatch(&refs[end-1], &refs[end]) {
			if ends = append(ends, end); end >= scanSample {
				break
			}
		}
	}
	found, start := make([]*Found, ends[len(ends)-1]), 0
	var reads errgroup.Group
	for _, end := range ends {
		group, into := refs[start:end], found[start:end]
		start = end
		reads.Go(func() (err error) {
			if group[0].source == fromHistory {
				return c.examineBatch(group, into)
			}
			if into[0], err = c.examineMessage(group[0]); errors.Is(err, idkeeper.ErrMoved) && c.ID == "" {
				return nil // a list meets the job again in a later stream
			}
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	return found, c.hideErased(found)
}

func inSameBatch(a, b *ref) bool {
	return a.source == fromHistory && b.source == fromHistory && history.BatchOf(a.Pos) == history.BatchOf(b.Pos)
}

// examineBatch examines jobs whose entries are in one batch of the history.
func (c scanner) examineBatch(refs []ref, into []*Found) error {
	var lines history.Lines
	for i, r := range refs {
		var settled bool
		if into[i], settled = c.skimmed[r.Pos]; settled {
			continue
		}
		if lines == nil {
			batch, err := c.readBatch(r.Pos)
			if batch == nil {
				return err
			}
			lines = history.Split(batch.Data)
		}
		e, err := lines.Entry(r.Pos)
		if err != nil {
			return err
		}
		if into[i], settled = c.passOver(e); settled {
			continue
		}
		if into[i], err = c.lookUp(r, e.Input); err != nil {
			return err
		}
	}
	return nil
}

// passOver reports whether an entry alone shows that its job does not match, or cannot be searched. The job is returned
// only in the second case. Nearly every entry says enough, so only a job that matches costs a lookup.
//
// It leaves e.Input nil if another entry of the job may have the input.
func (c scanner) passOver(e *history.Entry) (unsearched *Found, settled bool) {
	switch {
	case hasExpired(&c.def, &e.Job):
		return nil, true
	case e.State != api.JobDone || c.def.KeptPayload() == 0:
		e.Input = e.Input.Omit(history.NotRecorded)
	case e.Input != nil && e.Input.Omitted != "" && e.Input.Omitted != history.TooLarge:
		e.Input = nil
	}
	if _, timed := e.RunTime(); !history.IsComplete(&e.Job) || !timed && e.Attempt > 0 {
		return nil, false
	}
	if !c.matches(&e.Job) {
		return nil, true
	}
	if e.Input == nil && c.Scan.needsInputs() {
		return nil, false
	}
	if f := c.judge(&Found{Job: e.Job}, e.Input); f == nil || f.unsearched {
		return f, true
	}
	return nil, false
}

// examineMessage examines a job that has its own message: an unfinished job, or a dead letter.
func (c scanner) examineMessage(r ref) (*Found, error) {
	if !c.Scan.needsInputs() {
		return c.lookUp(r, nil)
	}
	stored, err := c.index.StoredAt(idkeeper.Source(r.source), r.Place)
	if err != nil {
		return nil, err
	}
	input := inputOfStored(stored)
	if input != nil && c.judge(&Found{}, input) == nil {
		return nil, nil
	}
	return c.lookUp(r, input)
}

func inputOfStored(m *wire.Stored) *history.Input {
	if m == nil {
		return nil
	}
	return &history.Input{Header: m.Header, Data: m.Data}
}

// lookUp reads a job as a list does, and applies all filters. It reads the input too, if that is nil and is needed.
func (c scanner) lookUp(r ref, input *history.Input) (*Found, error) {
	f, err := c.read(r)
	if err != nil || f == nil || !c.matches(&f.Job) {
		return nil, err
	}
	if input == nil && c.Scan.needsInputs() {
		if f.Job.State != api.JobDone && c.Scan.RerunToken == "" || c.def.KeptPayload() == 0 {
			input = &history.Input{Omitted: history.NotRecorded}
		} else if input, err = c.findInput(f.Job.Seq); err != nil {
			return nil, err
		}
	}
	return c.withMatch(c.judge(f, input), input), nil
}

// withMatch adds the text around the match to a job that a search has found. It returns f, which may be nil.
func (c scanner) withMatch(f *Found, input *history.Input) *Found {
	if f != nil && !f.unsearched && c.Scan.Contains != "" && !c.Scan.Inputs {
		f.Job.Match = c.text.Around(input.Data)
	}
	return f
}

// judge applies the filters that need the job's input, and adds to f what the scan asks for. It returns nil if the job
// does not match.
func (c scanner) judge(f *Found, input *history.Input) *Found {
	if token := c.Scan.RerunToken; token != "" {
		copied := headers.ParseRerun(cmp.Or(input.RerunOf, headers.RerunMark(input.Header)))
		if copied.Token != token {
			return nil
		}
		f.Original = copied.Original
	}
	if c.Scan.Contains != "" {
		outcome := selection.Unsearched
		if input.Omitted == "" {
			outcome = headers.Search(c.text, input.Header, input.Data)
		}
		if outcome == selection.Absent {
			return nil
		}
		f.unsearched = outcome == selection.Unsearched
	}
	if c.Scan.Inputs {
		f.Input = input
	}
	return f
}
