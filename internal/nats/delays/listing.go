package delays

import (
	"context"
	"math"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// pageOverlap is how many subjects of the previous page each page repeats. Deletions during a listing shift later
	// subjects forward.
	pageOverlap = 1000
	// bytesPerListedSubject is an upper bound on the bytes that one subject takes in a page.
	bytesPerListedSubject = 256
	// allPages is the page limit that requests a complete listing.
	allPages = math.MaxInt
)

// forEachListed calls f for each of the queue's delayed jobs that matches the filter, without holding the jobs in
// memory.
//
// The server lists the jobs' subjects in alphabetical order, in pages of up to 100,000. forEachListed reads at most the
// given number of pages. If it reads several, it reports some jobs twice, and it can miss some while many jobs are
// being deleted.
func (d *Delays) forEachListed(ctx context.Context, queue, filter string, pages int, f func(names.Delayed)) error {
	stream, prefix := d.Names.DelayStream(queue), d.Names.DelayPrefix(queue)
	visit := func(subject string) {
		if subj, ok := names.ParseDelayed(strings.TrimPrefix(subject, prefix)); ok {
			f(subj)
		}
	}
	if !d.Wire.Local(stream) {
		n, err := d.countMatching(ctx, queue, filter) // this also locates the stream
		if err != nil || n == 0 {
			return err
		}
		if !d.Wire.Local(stream) && int64(n) > d.Wire.MaxPayload()/bytesPerListedSubject { // such a page would close a leaf node's link
			from := jetstream.ConsumerConfig{FilterSubject: prefix + filter}
			return d.Wire.Scan(ctx, stream, from, math.MaxInt, func(s *wire.Stored) { visit(s.Subject) })
		}
	}
	for offset := 0; pages > 0; pages-- {
		limit, total, err := d.Wire.VisitPage(ctx, stream, prefix+filter, offset, visit)
		if err != nil || limit == 0 || offset+limit >= total {
			return err
		}
		offset += limit - min(pageOverlap, limit/2)
	}
	return nil
}
