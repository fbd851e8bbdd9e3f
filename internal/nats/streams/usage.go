package streams

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// usageTimeout keeps an unavailable stream from delaying the rest of a queue's status.
const usageTimeout = time.Second

// Usage asks NATS for the use and the size of each stream that the queue needs. It omits a stream that does not exist,
// that this agent may not inspect, or that does not answer within a second.
func (s *Streams) Usage(ctx context.Context, q config.Queue) []api.StreamUsage {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	plans := s.plans(q)
	list := make([]api.StreamUsage, len(plans))
	var reads sync.WaitGroup
	for i, p := range plans {
		reads.Go(func() {
			defer s.wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+p.name)()
			if stream, err := wire.Roughly(s.wire.Stream(ctx, p.name)); err == nil {
				info := stream.CachedInfo()
				list[i] = api.StreamUsage{Name: p.name, Setting: p.size.setting, Bytes: info.State.Bytes, MaxBytes: uint64(max(info.Config.MaxBytes, 0))}
			}
		})
	}
	reads.Wait()
	return slices.DeleteFunc(list, func(u api.StreamUsage) bool { return u.Name == "" })
}
