package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/storage"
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
		Messages  uint64            `json:"messages"`
		Bytes     uint64            `json:"bytes"`
		FirstSeq  uint64            `json:"first_seq"`
		FirstTime time.Time         `json:"first_ts"` // when the message at FirstSeq was stored
		LastSeq   uint64            `json:"last_seq"`
		LastTime  time.Time         `json:"last_ts"` // when the message at LastSeq was stored
		Subjects  map[string]uint64 `json:"subjects"`
	} `json:"state"`
	Created time.Time `json:"created"`
}

// Store returns the stream's use and its limits.
func (i *StreamInfo) Store() storage.Store {
	return storage.Store{
		Used:  api.Amount{Count: int64(i.State.Messages), Bytes: int64(i.State.Bytes)},
		Limit: api.Amount{Count: max(i.Config.MaxMessages, 0), Bytes: max(i.Config.MaxBytes, 0)},
	}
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

// Align corrects the LastSeq and Messages fields of a stream info that lists all subjects, so that they agree with its
// per-subject counts.
//
// The server reads a stream's state first and its subjects a moment later, so the counts can include messages after
// LastSeq. Without the correction, a queue's leader would count those messages a second time when it is notified of
// them.
//
// fetchState must return the stream's current state. If Align advances LastSeq, it sets LastTime to zero. It does not
// change an info that was merged from several pages, because such an info describes no single moment.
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

// mergePages fetches all pages of a stream's alphabetical list of subjects, and merges them.
//
// Deletions between two requests shift later subjects forward, so a subject could be skipped. To detect that, each
// request overlaps the previous page by one subject. If that subject is missing from the reply, mergePages retries from
// an earlier offset.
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

// infoReply is a stream's info with the whole cluster section, which tells who has answered.
type infoReply struct {
	StreamInfo
	Origin *jetstream.ClusterInfo `json:"cluster"`
}

// infoRequest is the body of a STREAM.INFO request for one page of subjects.
type infoRequest struct {
	Filter string `json:"subjects_filter"`
	Offset int    `json:"offset"`
}

// infoPage is like [Wire.Info], but takes a timeout. It also caches whether the stream is in this agent's cluster. It
// reports a stream whose creation is unfinished as missing.
func (w *Wire) infoPage(ctx context.Context, timeout time.Duration, stream, filter string, offset int) (*StreamInfo, error) {
	var reply, ofLeader infoReply
	request := infoRequest{filter, offset}
	if err := w.requestInfo(ctx, timeout, stream, request, &reply); err != nil {
		return nil, err
	}
	if fromFollower(reply.Origin) && w.askLeader(ctx, stream, request, &ofLeader) {
		reply = ofLeader
	}
	info := reply.info()
	if info.Config.Metadata[closedKey] != "" {
		return nil, fmt.Errorf("%w (%s)", ErrStreamMissing, stream)
	}
	w.cacheLocation(stream, info)
	return info, reply.checkFromLeader(stream)
}

// info returns the part of the reply that callers get.
func (r *infoReply) info() *StreamInfo {
	if r.Origin != nil {
		r.Cluster = &struct {
			Name   string `json:"name"`
			Leader string `json:"leader"`
		}{r.Origin.Name, r.Origin.Leader}
	}
	return &r.StreamInfo
}

// VisitPage calls the visit function for each subject on one page of a stream's list of subjects, without holding the
// subjects in a map. It returns the page size and the total number of matching subjects. After an error, the function
// might have seen only part of the page.
func (w *Wire) VisitPage(ctx context.Context, stream, filter string, offset int, visit func(subject string)) (limit, total int, err error) {
	var page struct {
		infoReply
		State struct {
			Subjects keyVisitor `json:"subjects"`
		} `json:"state"`
	}
	page.State.Subjects = visit
	if err := w.requestInfo(ctx, listTimeout, stream, infoRequest{filter, offset}, &page); err != nil {
		return 0, 0, err
	}
	return page.Limit, page.Total, page.checkFromLeader(stream)
}

// keyVisitor is a callback that can be used as the target of JSON decoding. When a JSON object of numbers is decoded
// into it, it is called with each key. That avoids building a map.
type keyVisitor func(key string)

// UnmarshalJSON calls v with each key of the JSON object.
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
func (w *Wire) requestInfo(ctx context.Context, timeout time.Duration, stream string, request infoRequest, answer any) error {
	if err := w.API(ctx, timeout, "STREAM.INFO."+stream, request, answer); err != nil {
		return fmt.Errorf("the subjects of stream %s cannot be listed: %w", stream, err)
	}
	return nil
}

// checkFromLeader returns an error that wraps [ErrLeaderless] if the info came from a replica.
func (r *infoReply) checkFromLeader(stream string) error {
	if FromReplica(r.Origin) {
		return fmt.Errorf("the subjects of stream %s cannot be listed: %w", stream, ErrLeaderless)
	}
	return nil
}
