package recurring

import (
	"context"
	"encoding/json"
)

// Summary is a record in the coordination bucket that counts the schedules in a queue's stream. It is created before
// the first schedule is stored, and its existence tells the leader to watch the stream. The leader keeps the counts up
// to date.
type Summary struct {
	Count   int `json:"count"`
	Failing int `json:"failing"`
}

// summaryKey returns the key of the queue's [Summary] in the coordination bucket. The key has three dot-separated
// tokens so that the summary reaches every agent, because agents watch all keys of that form.
func (s *Store) summaryKey() string { return "schedules." + s.Queue + ".summary" }

// Summary returns the counts of the queue's schedules, from this agent's copy of the coordination bucket. The second
// result is false if no schedule was ever stored for the queue.
func (s *Store) Summary() (summary Summary, used bool) {
	entry, used := s.Bucket.Get(s.summaryKey())
	_ = json.Unmarshal(entry.Value, &summary) // the leader replaces a damaged record
	return summary, used
}

// Summarize stores summary in the bucket, unless it equals the stored one. A missing record counts as a zero summary.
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
