package leader

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Progress is an app's latest progress report for a running job. The leader keeps it only in memory, until
// the job pauses.
type Progress struct {
	Seq      uint64           `json:"seq"`
	Delivery journal.Delivery `json:"delivery"` // the delivery in the job's token
	Value    []byte           `json:"value"`    // JSON of at most api.MaxProgress bytes
}

// progressBatch is the maximum number of progress reports in one request. It keeps the request under 48 KiB.
const progressBatch = 32

// Report sends a job's progress to the leader within a quarter of a heartbeat interval. If the job reports several
// times in that period, only the latest value is sent. A lost report is not retried.
func (m *Member) Report(p Progress) {
	if m.progress == nil {
		m.progress = map[uint64]Progress{}
		m.w.After(m.o.Beat/4, m.sendProgress)
	}
	m.progress[p.Seq] = p
}

// attachProgress adds the job's unsent progress to a snooze, because the snooze may be a pause and would overtake it.
func (m *Member) attachProgress(s *queue.Settlement) {
	if p := m.progress[s.Seq]; s.Result == queue.Snooze && s.Progress == "" && p.Delivery == s.Delivery {
		s.Progress = api.JSON(p.Value)
	}
}

func (m *Member) sendProgress() {
	all := slices.Collect(maps.Values(m.progress))
	m.progress = nil
	for batch := range slices.Chunk(all, progressBatch) {
		m.Do(Do{Progress: batch}, func(*Answer) {})
	}
}

// recordProgress stores the given progress reports, except those whose deliveries have already ended. Stored reports of
// ended deliveries are deleted in bulk once they are the majority, so the amortized cost per report is constant.
func (l *leader) recordProgress(list []Progress) {
	if l.progress == nil {
		l.progress = map[uint64]Progress{}
	}
	for _, p := range list {
		if !l.isStillRunning(p) {
			continue
		}
		if !bytes.Equal(l.progress[p.Seq].Value, p.Value) { // the clients repeat the last report with each extension
			l.q.NoteProgress(l.w.Now())
		}
		l.progress[p.Seq] = p
	}
	if len(l.progress) > 2*len(l.q.State().Out) {
		maps.DeleteFunc(l.progress, func(_ uint64, p Progress) bool { return !l.isStillRunning(p) })
	}
}

// progressOf returns the progress of a job's current attempt, or "".
func (l *leader) progressOf(seq uint64) api.JSON {
	return cmp.Or(l.reportedProgress(seq), api.JSON(l.q.State().Progress[seq]))
}

// reportedProgress returns the progress that a job's current run has reported, or "".
func (l *leader) reportedProgress(seq uint64) api.JSON {
	if p, ok := l.progress[seq]; ok && l.isStillRunning(p) {
		return api.JSON(p.Value)
	}
	return ""
}

func (l *leader) isStillRunning(p Progress) bool {
	r, out := l.q.State().Out[p.Seq]
	return out && r.Token() == p.Delivery
}
