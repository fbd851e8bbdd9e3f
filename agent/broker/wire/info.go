package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"
)

// listTimeout is how long a page of a stream's subjects may take.
const listTimeout = 6 * time.Second

// StreamInfo is the part of JetStream's answer that has a stream's limits and counts.
type StreamInfo struct {
	Total  int       `json:"total"`
	Offset int       `json:"offset"`
	Limit  int       `json:"limit"`
	Now    time.Time `json:"ts"` // by the server's clock, which also dates messages
	Config struct {
		Replicas    int    `json:"num_replicas"`
		FirstSeq    uint64 `json:"first_seq"`
		AllowDirect bool   `json:"allow_direct"`

		AllowSchedules bool          `json:"allow_msg_schedules"`
		MaxBytes       int64         `json:"max_bytes"`
		MaxMessages    int64         `json:"max_msgs"`
		MaxAge         time.Duration `json:"max_age"`

		Metadata map[string]string `json:"metadata"`
	} `json:"config"`
	Cluster *struct {
		Name   string `json:"name"`
		Leader string `json:"leader"`
	} `json:"cluster"`
	State struct {
		Messages uint64            `json:"messages"`
		Bytes    uint64            `json:"bytes"`
		FirstSeq uint64            `json:"first_seq"`
		LastSeq  uint64            `json:"last_seq"`
		LastTime time.Time         `json:"last_ts"` // when the message at LastSeq was stored
		Subjects map[string]uint64 `json:"subjects"`
	} `json:"state"`
	Created time.Time `json:"created"`
}

// Subjects describes a stream and counts the messages of each of its subjects under a filter, page by page.
func (w *Wire) Subjects(ctx context.Context, stream, filter string) (*StreamInfo, error) {
	return w.SubjectsWithin(ctx, listTimeout, stream, filter)
}

// SubjectsWithin is [Wire.Subjects] with a time limit for each page.
func (w *Wire) SubjectsWithin(ctx context.Context, timeout time.Duration, stream, filter string) (*StreamInfo, error) {
	return mergePages(func(offset int) (*StreamInfo, error) { return w.infoPage(ctx, timeout, stream, filter, offset) })
}

// Align moves the end of a listing of all subjects up to the messages that it counts. The server reads a stream's state first and its
// subjects a moment later, so the counts can include messages beyond LastSeq; a leader would count those again when it hears of them.
// look returns the stream's present state. A listing of several pages describes no single moment, and stays as it is.
// LastTime is zero once the end has moved.
func (i *StreamInfo) Align(fetchState func() (*StreamInfo, error)) error {
	var counted uint64
	for _, n := range i.State.Subjects {
		counted += n
	}
	if counted <= i.State.Messages || i.Total > i.Limit {
		return nil
	}
	now, err := fetchState()
	if err != nil {
		return err
	}
	if last := i.State.LastSeq + counted - i.State.Messages; last <= now.State.LastSeq {
		i.State.LastSeq, i.State.Messages, i.State.LastTime = last, counted, time.Time{}
	}
	return nil
}

// pageRewind is how many subjects it goes back when some have moved up.
const pageRewind = 1000

// mergePages puts the pages together. They are in the order of the alphabet, and each one begins with the last subject of the one before:
// else some have gone meanwhile, and those behind them have moved up, perhaps out of the next page.
func mergePages(fetchPage func(offset int) (*StreamInfo, error)) (*StreamInfo, error) {
	all, err := fetchPage(0)
	if err != nil {
		return all, err
	}
	_, last := subjectRange(all.State.Subjects)
	for end, total := all.Limit, all.Total; end > 0 && end < total; {
		page, err := fetchPage(end - 1)
		if err != nil {
			return all, err
		}
		first, lastOfPage := subjectRange(page.State.Subjects)
		if first > last && end > 1 {
			end = max(end-pageRewind, 1)
			continue
		}
		maps.Copy(all.State.Subjects, page.State.Subjects)
		last, end, total = max(last, lastOfPage), page.Offset+page.Limit, page.Total
	}
	return all, nil
}

// subjectRange returns the first and the last subject by the alphabet.
func subjectRange(subjects map[string]uint64) (first, last string) {
	for s := range subjects { // the least and the greatest of all
		if first == "" || s < first {
			first = s
		}
		last = max(last, s)
	}
	return first, last
}

// Info is one page of that; the first one is at offset 0.
func (w *Wire) Info(ctx context.Context, stream, filter string, offset int) (*StreamInfo, error) {
	return w.infoPage(ctx, listTimeout, stream, filter, offset)
}

func (w *Wire) infoPage(ctx context.Context, timeout time.Duration, stream, filter string, offset int) (*StreamInfo, error) {
	var info StreamInfo
	if err := w.requestInfo(ctx, timeout, stream, filter, offset, &info); err != nil {
		return nil, err
	}
	if info.Config.Metadata[closedKey] != "" {
		return nil, fmt.Errorf("%w (%s)", ErrStreamMissing, stream)
	}
	w.cacheLocation(stream, &info)
	return &info, info.checkHasLeader(stream)
}

// VisitPage hands visit the subjects of one page, and keeps none of them. It returns how many a page can hold, and how many there are.
// After an error, what was visited may be incomplete.
func (w *Wire) VisitPage(ctx context.Context, stream, filter string, offset int, visit func(subject string)) (limit, total int, err error) {
	var page struct {
		StreamInfo
		State struct {
			Subjects keyVisitor `json:"subjects"`
		} `json:"state"`
	}
	page.State.Subjects = visit
	if err := w.requestInfo(ctx, listTimeout, stream, filter, offset, &page); err != nil {
		return 0, 0, err
	}
	return page.Limit, page.Total, page.checkHasLeader(stream)
}

// keyVisitor is called with each key of a JSON object of numbers. That saves building a map.
type keyVisitor func(key string)

// UnmarshalJSON implements [json.Unmarshaler].
func (v *keyVisitor) UnmarshalJSON(data []byte) error {
	for tokens := json.NewDecoder(bytes.NewReader(data)); tokens.More(); {
		token, err := tokens.Token()
		if err != nil {
			return err
		}
		if key, ok := token.(string); ok {
			(*v)(key)
		}
	}
	return nil
}

// requestInfo decodes a page of a stream's description into answer.
func (w *Wire) requestInfo(ctx context.Context, timeout time.Duration, stream, filter string, offset int, answer any) error {
	err := w.API(ctx, timeout, "STREAM.INFO."+stream, struct {
		Filter string `json:"subjects_filter"`
		Offset int    `json:"offset"`
	}{filter, offset}, answer)
	if err != nil {
		return fmt.Errorf("the subjects of stream %s cannot be listed: %w", stream, err)
	}
	return nil
}

// checkHasLeader returns an error that wraps [ErrLeaderless] if no leader stands behind the description.
func (i *StreamInfo) checkHasLeader(stream string) error {
	if i.Cluster != nil && i.Cluster.Leader == "" {
		return fmt.Errorf("the subjects of stream %s cannot be listed: %w", stream, ErrLeaderless)
	}
	return nil
}

// ErrLeaderless says that a replica has described a stream that has no leader, so confirmed messages may be missing. What was
// described so far comes with the error. It wraps [ErrUnavailable].
var ErrLeaderless = Explain(ErrUnavailable, "the stream's NATS servers have not elected a leader")

// Roughly accepts a result that came with [ErrLeaderless], for a figure that decides nothing.
func Roughly[T any](result T, err error) (T, error) {
	if errors.Is(err, ErrLeaderless) {
		err = nil
	}
	return result, err
}
