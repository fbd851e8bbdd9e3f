package group

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/base/payload"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// A definition that is too large for one record is compressed and split into parts with the keys
// defpart.<queue>.<base>-<hash>.<n>. base is the revision of the definition record that it will replace. The definition
// record is written last, and names the parts.
//
// A part can be deleted safely if the current record does not name it and its base is not that record's revision. The
// compare-and-set that would put it in force can no longer succeed.

const (
	partPrefix = "defpart."
	// partBytes limits the size of one part of a large definition, so that heartbeats do not wait long behind its
	// write.
	partBytes = 128 << 10
	// partsMissing is the problem text of a large definition whose parts have not all been found.
	partsMissing = "parts of the definition are missing from the bucket"
)

// parts identifies the bucket records that hold the chunks of a large definition.
type parts struct {
	Prefix     string `json:"prefix"`
	Count      int    `json:"count"`
	Compressed bool   `json:"compressed"`
}

func basePrefix(queue string, base uint64) string {
	return fmt.Sprintf("%s%s.%d-", partPrefix, queue, base)
}

// prepareRecord builds the bucket record that makes this agent's definition of a queue the shared one. If the
// definition is too large for one record, prepareRecord first stores it in chunks, and returns a record that refers to
// them. It returns [bucket.ErrConflict] if the shared definition changes in the meantime.
func (g *Group) prepareRecord(ctx context.Context, r replacement) ([]byte, error) {
	whole, most := r.queue.record(), g.bucket.MaxValue()
	if len(whole) <= most {
		return whole, nil
	}
	packed, compressed := payload.Compress(whole, 0)
	if !compressed {
		packed = whole
	}
	size := max(min(most, partBytes), 1)
	sum := sha256.Sum256(fmt.Appendf(slices.Clip(packed), "%d", size))
	p := &parts{Prefix: fmt.Sprintf("%s%x.", basePrefix(r.queue.Name, r.record), sum[:8]), Compressed: compressed}
	for part := range slices.Chunk(packed, size) {
		key := p.Prefix + strconv.Itoa(p.Count)
		p.Count++
		g.mu.Lock()
		stored, overtaken := g.parts[key] != nil, g.inForce[r.queue.Name] != nil && g.inForce[r.queue.Name].record != r.record
		g.mu.Unlock()
		if overtaken {
			return nil, bucket.ErrConflict
		}
		if stored {
			continue
		}
		if _, err := g.bucket.Swap(ctx, key, part, 0); err != nil {
			return nil, err
		}
	}
	return json.Marshal(definitionRecord{Revision: r.queue.Revision, Hash: r.queue.stamp.Hash, SetBy: g.cfg.Agent, Parts: p})
}

// partChanged is the bucket's callback for the parts of large definitions. It updates the group's copy of the part.
func (g *Group) partChanged(e bucket.Entry) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e.Deleted {
		delete(g.parts, e.Key)
		return
	}
	g.parts[e.Key] = e.Value
}

// assembleLocked joins the chunks of a definition that was too large for one record, and returns any other definition
// unchanged. It need not wait for the chunks. They were stored before the record that refers to them, so the bucket's
// watch has already delivered them.
func (g *Group) assembleLocked(queue string, d *definition) *definition {
	if d.parts == nil {
		return d
	}
	for _, o := range g.own {
		if o.Name == queue && o.stamp == d.stamp { // avoids parsing megabytes
			d.queue, d.hash, d.problem = o.Queue, o.stamp.Hash, ""
			return d
		}
	}
	var whole []byte
	for i := range d.parts.Count {
		part := g.parts[d.parts.Prefix+strconv.Itoa(i)]
		if part == nil {
			return d
		}
		whole = append(whole, part...)
	}
	if d.parts.Compressed {
		var err error
		if whole, err = payload.Expand(whole, 0); err != nil {
			d.problem = err.Error()
			return d
		}
	}
	assembled := decodeDefinition(queue, whole, d.record)
	assembled.parts = d.parts
	return assembled
}

// dropUnusedParts deletes the leftover chunks of large queue definitions that are not in use and can no longer be put
// into use. It cleans up only the queues whose current shared definition was written by this agent.
func (g *Group) dropUnusedParts(ctx context.Context) error {
	var unused []string
	g.mu.Lock()
	for key := range g.parts { // order does not matter
		queue, _, _ := strings.Cut(strings.TrimPrefix(key, partPrefix), ".")
		d := g.inForce[queue]
		if d == nil || d.setBy != g.cfg.Agent || strings.HasPrefix(key, basePrefix(queue, d.record)) {
			continue
		}
		if d.parts == nil || !strings.HasPrefix(key, d.parts.Prefix) {
			unused = append(unused, key)
		}
	}
	g.mu.Unlock()
	for _, key := range unused {
		if err := g.bucket.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
