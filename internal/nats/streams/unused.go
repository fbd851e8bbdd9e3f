package streams

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// maxUnusedNamed is how many unused streams an error names.
const maxUnusedNamed = 12

// describeUnused returns a sentence to append to an error that says that NATS has no room. It names the largest of
// Fairlead's streams that reserve room although no configured queue needs them, such as those of a renamed queue. It
// returns "" if there is none, or if this identity may not list the streams.
func (s *Streams) describeUnused(ctx context.Context) string {
	unused := slices.DeleteFunc(s.listStreams(ctx), func(info jetstream.StreamInfo) bool { return !s.reservesInVain(info.Config) })
	if len(unused) == 0 {
		return ""
	}
	slices.SortFunc(unused, func(a, b jetstream.StreamInfo) int {
		return cmp.Or(cmp.Compare(b.Config.MaxBytes, a.Config.MaxBytes), cmp.Compare(a.Config.Name, b.Config.Name))
	})
	var named []string
	for _, info := range unused[:min(len(unused), maxUnusedNamed)] {
		named = append(named, fmt.Sprintf("%s (%s, %d messages)", info.Config.Name, formatLimit(info.Config.MaxBytes), info.State.Msgs))
	}
	if more := len(unused) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return ". These streams of Fairlead reserve storage, but this configuration does not use them: " + strings.Join(named, ", ") +
		". If no other app does, delete them with nats stream rm"
}

// reservesInVain reports whether c is a queue's stream that has a size, and that no expected queue needs.
func (s *Streams) reservesInVain(c jetstream.StreamConfig) bool {
	kind, queue, ok := rights.KindOf(s.names, c.Name)
	s.mu.Lock()
	defer s.mu.Unlock()
	return ok && c.MaxBytes > 0 && !slices.ContainsFunc(s.queues, func(q config.Queue) bool {
		return q.Name == queue && (kind.NeededBy(q) || kind.OnDemand())
	})
}

// listStreams returns the account's streams. After an error, it returns those that it has got so far.
func (s *Streams) listStreams(ctx context.Context) (all []jetstream.StreamInfo) {
	defer s.wire.Optional(rights.Publish, "$JS.API.STREAM.LIST")()
	for {
		var page struct {
			Total   int                    `json:"total"`
			Streams []jetstream.StreamInfo `json:"streams"`
		}
		if s.wire.API(ctx, wire.AnswerWait, "STREAM.LIST", map[string]int{"offset": len(all)}, &page) != nil {
			return all
		}
		all = append(all, page.Streams...)
		if len(page.Streams) == 0 || len(all) >= page.Total {
			return all
		}
	}
}
