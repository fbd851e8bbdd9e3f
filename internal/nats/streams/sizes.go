package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// The default sizes of streams, for accounts that require a size when the configuration gives none. In a small account,
// all defaults are scaled down by the same factor, but not below minDefaultBytes.
const (
	queueBytes      = 1 << 30
	journalBytes    = 256 << 20
	delayedBytes    = 256 << 20
	deadLetterBytes = 256 << 20
	historyBytes    = 256 << 20
	scheduleBytes   = 64 << 20
	stepBytes       = 256 << 20
	bucketBytes     = 64 << 20
	minDefaultBytes = 1 << 20

	// accountShare is the largest fraction of the account's unreserved bytes that default sizes take. The rest is left
	// for future queues.
	accountShare = 0.5
	// defaultSizeKey is a key in a stream's metadata. It marks the stream's max_bytes as a default, set only because
	// the account requires a size.
	defaultSizeKey = "fairlead.sized"
	// configuredSizeKey is a key in a stream's metadata. Its value is the max_bytes that a configuration has last set,
	// which tells that size from one that an operator has set on the stream.
	configuredSizeKey = "fairlead.max_bytes"
)

// Error codes of JetStream.
const (
	codeNoPeers          = 10005
	codeNotAvailable     = 10008
	codeNoMemory         = 10028
	codeNoStorage        = 10047
	codeNameMismatch     = 10056
	codeMaxBytesRequired = 10113
	codeStreamOffline    = 10118
	codeStreamTooLarge   = 10122
)

// size holds the configured and the default max_bytes of a stream.
type size struct {
	setting      string // its name in the configuration file
	configured   int64  // 0 if the configuration gives no size
	defaultBytes int64
}

// apply sets c.MaxBytes to the configured size, and removes the metadata entry that labels the stream's size as a
// default. If no size is configured, it removes a size that an earlier configuration has set, and keeps any other.
func (z size) apply(c *jetstream.StreamConfig) {
	if z.configured <= 0 {
		if c.Metadata[configuredSizeKey] == strconv.FormatInt(c.MaxBytes, 10) {
			c.MaxBytes = -1
			setMetadata(c, configuredSizeKey, "")
		}
		return
	}
	if c.MaxBytes != z.configured { // the label alone is not worth an update, which an agent might not be allowed
		c.MaxBytes = z.configured
		setMetadata(c, configuredSizeKey, strconv.FormatInt(z.configured, 10))
	}
	setMetadata(c, defaultSizeKey, "")
}

// lacksRoom reports whether NATS has refused a stream because it cannot reserve the stream's size.
func lacksRoom(err error) bool {
	return refusedWith(err, codeNoStorage, codeNoMemory, codeStreamTooLarge) || refusedWith(err, codeNoPeers) && strings.Contains(err.Error(), "insufficient")
}

// ensureOnDemand sets up a stream that an app's first call creates. If NATS has no room for it, the error wraps
// [wire.ErrStoreFull], so the caller does not take it for an outage.
func (s *Streams) ensureOnDemand(ctx context.Context, p plan) error {
	err := s.ensure(ctx, p)
	if lacksRoom(err) {
		return wire.Explain(wire.ErrStoreFull, "JetStream has no capacity for %s. Give it more storage, or lower that size: %w", p.size.setting, err)
	}
	return err
}

// formatLimit formats a number of bytes, such as "1.25 GiB". Zero or less is "no limit".
func formatLimit(bytes int64) string {
	if bytes <= 0 {
		return "no limit"
	}
	value, units := float64(bytes), []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for value >= 1024 && len(units) > 1 {
		value, units = value/1024, units[1:]
	}
	return fmt.Sprintf("%g %s", math.Round(100*value)/100, units[0])
}

// withSizesOfQueue adds all sizes of the queue to an error that says that NATS has no room, so that an operator can
// lower them at once. It returns other errors unchanged.
func (s *Streams) withSizesOfQueue(err error, q config.Queue) error {
	var total int64
	var sizes []string
	for _, p := range s.plans(q) {
		if z := p.size; z.configured > 0 {
			total += z.configured
			sizes = append(sizes, fmt.Sprintf("%s (%s)", z.setting, formatLimit(z.configured)))
		}
	}
	if total == 0 || !lacksRoom(err) {
		return err
	}
	return fmt.Errorf("%w. Queue %s asks for %s in total: %s", err, q.Name, formatLimit(total), strings.Join(sizes, ", "))
}

// explain adds the settings to change if err says that NATS has no room for the stream. It returns other errors, and
// nil, unchanged. asked is the max_bytes of the refused request.
func (z size) explain(err error, asked int64) error {
	const others = "limits.max_bytes and the sizes in each queue's storage section, or raise the storage limit in NATS"
	switch {
	case refusedWith(err, codeStreamTooLarge):
		return fmt.Errorf("%w: lower %s, or raise the account's limit for one stream", err, z.setting)
	case !lacksRoom(err):
		return err
	case asked <= 0:
		return fmt.Errorf("%w. Other streams have taken the space: lower %s", err, others)
	}
	return fmt.Errorf("%w. NATS reserves the whole size of each stream, and has no capacity for this one: lower %s. You can also lower the other streams' sizes, which are %s", err, z.setting, others)
}

// Expect tells s which queues are configured. The list is used in two ways. Default stream sizes are chosen so that the
// streams of all these queues fit into the account. And the event stream gets at least as many replicas as any of these
// queues.
func (s *Streams) Expect(queues []config.Queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queues = queues
}

// defaultSize returns the max_bytes for a stream without a configured size. It starts from the standard size for that
// kind of stream. In a small account it scales that size down, so that the default sizes of all expected streams fit
// into the fraction accountShare of the bytes that the configured sizes leave free. The scaling stops at
// minDefaultBytes, and the result never exceeds the account's limit for one stream.
func (s *Streams) defaultSize(p plan, left allowance) int64 {
	s.mu.Lock()
	queues := s.queues
	s.mu.Unlock()
	free, wanted := float64(left.unreserved/left.copies), float64(bucketBytes)
	configured := 0.0
	for _, q := range queues {
		for _, other := range s.plans(q) {
			configured += float64(other.size.configured)
			if other.size.configured == 0 {
				wanted += float64(other.size.defaultBytes)
			}
		}
	}
	if configured < free { // otherwise the configured sizes are already reserved, or will never fit
		free -= configured
	}
	standard := float64(p.size.defaultBytes)
	share := int64(standard * min(1, accountShare*free/max(wanted, standard)))
	return min(max(share, minDefaultBytes), left.perStream)
}

// writeWithSize creates or updates a stream by passing the configuration c to the callback. If NATS refuses because the
// account requires a size limit, writeWithSize retries with a default size. It keeps lowering that size while the
// servers lack the storage for it. The have argument describes the existing stream, and is nil for a new one.
func (s *Streams) writeWithSize(ctx context.Context, p plan, c jetstream.StreamConfig, have *jetstream.StreamInfo, write writeStream) (jetstream.Stream, error) {
	stream, err := write(ctx, c)
	if !refusedWith(err, codeMaxBytesRequired) {
		return stream, err
	}
	a, err := s.fetchAccount(ctx)
	if err != nil {
		return nil, err
	}
	left := a.allowanceFor(c)
	left.unreserved = s.reservableBytes(ctx, c, left)
	c.MaxBytes = s.defaultSize(p, left)
	least := int64(minDefaultBytes)
	if have != nil { // never go below the stream's current limit or contents
		least = max(least, have.Config.MaxBytes)
		if have.Config.MaxBytes <= 0 {
			least = max(least, 2*int64(have.State.Bytes))
		}
		c.MaxBytes = max(c.MaxBytes, least)
	}
	c.Metadata = withDefaultSizeKey(c.Metadata)
	for ; ; c.MaxBytes = max(c.MaxBytes/4, least) { // a cluster does not report its free storage, so try smaller sizes
		stream, err = write(ctx, c)
		if err == nil {
			s.log.Info("the NATS account requires a size for each stream; using a default", "stream", p.name, "max_bytes", c.MaxBytes)
		}
		if c.MaxBytes <= least || !refusedWith(err, codeNoStorage, codeNoMemory, codeNoPeers) {
			return stream, err
		}
	}
}

// withDefaultSizeKey returns a copy of a stream's metadata that marks the stream's size as a default.
func withDefaultSizeKey(metadata map[string]string) map[string]string {
	marked := map[string]string{defaultSizeKey: "true"}
	maps.Copy(marked, metadata)
	return marked
}

// writeStream creates or updates a stream with the given configuration.
type writeStream func(context.Context, jetstream.StreamConfig) (jetstream.Stream, error)

// reservableBytes returns how many of the account's unreserved bytes the server can actually provide, to within a
// factor of two.
func (s *Streams) reservableBytes(ctx context.Context, c jetstream.StreamConfig, left allowance) int64 {
	const plenty = 1 << 40
	bytes := min(left.unreserved, plenty)
	for bytes > minDefaultBytes && refusedWith(s.probeReservation(ctx, c, bytes/left.copies), codeNoStorage, codeNoMemory) {
		bytes /= 2
	}
	return bytes
}

// refusedWith reports whether err is a JetStream API error with one of the given codes.
func refusedWith(err error, codes ...int) bool {
	if e, ok := errors.AsType[*wire.APIError](err); ok {
		return slices.Contains(codes, e.ErrCode)
	}
	e, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(codes, int(e.ErrorCode))
}
