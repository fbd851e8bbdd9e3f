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

// listTimeout is the default timeout for one page of a stream's subjects.
const listTimeout = 6 * time.Second

// StreamInfo holds the fields of JetStream's STREAM.INFO reply that Fairlead uses, such as the stream's limits and
// counts.
type StreamInfo struct {
	Total  int       `json:"total"`
	Offset int       `json:"offset"`
	Limit  int       `json:"limit"`
	Now    time.Time `json:"ts"` // the server's clock, which also timestamps messages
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

// Subjects returns a stream's info with the message count of each subject that matches filter. It fetches and merges
// all pages of the listing.
func (w *Wire) Subjects(ctx context.Context, stream, filter string) (*StreamInfo, error) {
	return w.SubjectsWithin(ctx, listTimeout, stream, filter)
}

// SubjectsWithin is [Wire.Subjects] with a time limit for each page.
func (w *Wire) SubjectsWithin(ctx context.Context, timeout time.Duration, stream, filter string) (*StreamInfo, error) {
	return mergePages(func(offset int) (*StreamInfo, error) { return w.infoPage(ctx, timeout, stream, filter, offset) })
}

// Align makes LastSeq and Messages consistent with the per-subject counts of a listing of all subjects. The server
// reads a stream's state first and its subjects a moment later, so the counts can include messages beyond LastSeq. A
// queue's leader would count those messages again when it is notified of them.
//
// fetchState must return the stream's current state. If Align advances LastSeq, it sets LastTime to zero. It leaves a
// listing of several pages unchanged, because such a listing describes no single moment.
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

// pageRewind is how many subjects mergePages steps back after deletions have shifted the listing.
const pageRewind = 1000

// mergePages fetches all pages of a subject listing and merges them. Pages are sorted alphabetically, and each request
// overlaps the previous page by one subject. If the overlap is missing, deletions have shifted later subjects forward
// and some may have been skipped. mergePages then retries from an earlier offset.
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

// subjectRange returns the alphabetically first and last of the subjects.
func subjectRange(subjects map[string]uint64) (first, last string) {
	for s := range subjects { // order does not matter for a minimum and a maximum
		if first == "" || s < first {
			first = s
		}
		last = max(last, s)
	}
	return first, last
}

// Info returns a stream's info with one page of the subjects that match filter, starting at offset. The first page has
// offset 0. An empty filter lists no subjects.
func (w *Wire) Info(ctx context.Context, stream, filter string, offset int) (*StreamInfo, error) {
	return w.infoPage(ctx, listTimeout, stream, filter, offset)
}

// infoPage implements Info with a given timeout, and caches the stream's location. It reports a stream whose creation
// is unfinished as missing.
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

// VisitPage calls visit for each subject on one page of a stream's subject listing, without holding the subjects in a
// map. It returns the page size as limit, and the number of all matching subjects as total. After an error, visit may
// have seen only part of the page.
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

// keyVisitor decodes a JSON object of numbers by calling itself with each key. That avoids building a map.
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

// requestInfo sends a STREAM.INFO request for one page of subjects, and decodes the reply into answer.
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

// checkHasLeader returns an error that wraps [ErrLeaderless] if the info came from a replica of a stream without a
// leader.
func (i *StreamInfo) checkHasLeader(stream string) error {
	if i.Cluster != nil && i.Cluster.Leader == "" {
		return fmt.Errorf("the subjects of stream %s cannot be listed: %w", stream, ErrLeaderless)
	}
	return nil
}

// ErrLeaderless means that a stream has no leader and a replica supplied its info, so confirmed messages may be missing
// from the counts. The info received so far is returned with the error. It wraps [ErrUnavailable].
var ErrLeaderless = Explain(ErrUnavailable, "the stream's NATS servers have not elected a leader")

// Roughly passes on a call's results, but clears the error if it is [ErrLeaderless]. Use it for figures that may be
// stale because no decision depends on them.
func Roughly[T any](result T, err error) (T, error) {
	if errors.Is(err, ErrLeaderless) {
		err = nil
	}
	return result, err
}
