package delays

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// pageWait is how long a page of subjects may take.
	pageWait = 6 * time.Second
	// pageOverlap is how many subjects a page repeats of the one before, because deletions meanwhile move later subjects forward.
	pageOverlap = 1000
	// listedBytes is more than one subject takes in a page.
	listedBytes = 256
	// allPages is the number of pages of a complete list.
	allPages = math.MaxInt
)

// each hands f the delayed messages under a filter, and keeps none of them. It reads at most so many pages, which JetStream fills with
// 100,000 subjects in alphabetical order. A list of several pages repeats some messages, and can miss some while many are deleted.
func (d *Delays) each(ctx context.Context, queue, filter string, pages int, f func(names.Delayed)) error {
	stream, prefix := d.Names.DelayStream(queue), d.Names.DelayPrefix(queue)
	visit := func(subject string) {
		if one, ok := names.ParseDelayed(strings.TrimPrefix(subject, prefix)); ok {
			f(one)
		}
	}
	if !d.Wire.Local(stream) {
		n, err := d.countUnder(ctx, queue, filter) // this also locates the stream
		if err != nil || n == 0 {
			return err
		}
		if !d.Wire.Local(stream) && int64(n) > d.Wire.MaxPayload()/listedBytes { // such a page would close a leaf node's link
			from := jetstream.ConsumerConfig{FilterSubject: prefix + filter}
			return d.Wire.Scan(ctx, stream, from, math.MaxInt, func(s *wire.Stored) { visit(s.Subject) })
		}
	}
	for offset := 0; pages > 0; pages-- {
		var page struct {
			Total int `json:"total"`
			Limit int `json:"limit"`
			State struct {
				Subjects keyVisitor `json:"subjects"`
			} `json:"state"`
		}
		page.State.Subjects = visit
		request := map[string]any{"subjects_filter": prefix + filter, "offset": offset}
		if err := d.Wire.API(ctx, pageWait, "STREAM.INFO."+stream, request, &page); err != nil {
			return fmt.Errorf("broker: subjects of %s: %w", stream, err)
		}
		if page.Limit == 0 || offset+page.Limit >= page.Total {
			break
		}
		offset += page.Limit - min(pageOverlap, page.Limit/2)
	}
	return nil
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
