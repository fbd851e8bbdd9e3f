package group

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/payload"
)

// A definition that is too large for one record is compressed and split into defpart.<queue>.<base>-<hash>.<n>, where base is the revision
// of the record that it is to replace. The record, written last, names the parts. Parts that it does not name, and whose base is not its
// revision, can never come into force, and are deleted.

const (
	partPrefix = "defpart."
	// partBytes bounds a part, so that heartbeats do not wait long behind one.
	partBytes = 128 << 10
	// partsMissing is the problem of a definition until its parts are there.
	partsMissing = "parts of the definition are missing from the bucket"
)

// parts names the records that hold a definition.
type parts struct {
	Prefix     string `json:"prefix"`
	Count      int    `json:"count"`
	Compressed bool   `json:"compressed"`
}

func basePrefix(queue string, base uint64) string {
	return fmt.Sprintf("%s%s.%d-", partPrefix, queue, base)
}

// prepareRecord returns the record that puts a definition in force, after storing its parts if it needs any.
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

// partChanged takes a part from the bucket's goroutine.
func (g *Group) partChanged(e bucket.Entry) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e.Deleted {
		delete(g.parts, e.Key)
		return
	}
	g.parts[e.Key] = e.Value
}

// assembleLocked returns a definition with what its parts say. They were stored before it, so the watch has shown them.
func (g *Group) assembleLocked(queue string, d *definition) *definition {
	if d.parts == nil {
		return d
	}
	for _, o := range g.own {
		if o.Name == queue && o.stamp == d.stamp { // spares parsing megabytes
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

// dropUnusedParts deletes the obsolete parts of the queues whose definitions this agent has put in force.
func (g *Group) dropUnusedParts(ctx context.Context) error {
	var unused []string
	g.mu.Lock()
	for key := range g.parts { // each by itself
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
