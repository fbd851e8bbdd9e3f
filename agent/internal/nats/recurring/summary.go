package recurring

import (
	"context"
	"encoding/json"
)

// Summary is a queue's record in the coordination bucket about the schedules in its stream. It exists from before the first schedule
// is stored, which tells the leader to watch the stream. The leader keeps its numbers up to date.
type Summary struct {
	Count   int `json:"count"`
	Failing int `json:"failing"`
}

// summaryKey has three tokens, because every agent watches all such keys.
func (s *Store) summaryKey() string { return "schedules." + s.Queue + ".summary" }

// Summary returns the summary from this agent's copy of the bucket. used is false if no schedule was ever stored for the queue.
func (s *Store) Summary() (summary Summary, used bool) {
	entry, used := s.Bucket.Get(s.summaryKey())
	_ = json.Unmarshal(entry.Value, &summary) // the leader replaces one that is damaged
	return summary, used
}

// Summarize stores the summary, unless the bucket has it or there is nothing to say.
func (s *Store) Summarize(ctx context.Context, summary Summary) error {
	if stored, _ := s.Summary(); stored == summary {
		return nil
	}
	return s.putSummary(ctx, summary)
}

func (s *Store) putSummary(ctx context.Context, summary Summary) error {
	text, _ := json.Marshal(summary) // cannot fail: numbers
	_, err := s.Bucket.Put(ctx, s.summaryKey(), text)
	return err
}
