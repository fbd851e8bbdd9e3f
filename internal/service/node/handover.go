package node

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/base/durable"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// leaveTimeout is how long a stopping agent waits for the leaders to record the jobs that it leaves.
const leaveTimeout = 2 * time.Second

// notePaths returns where a [delivery.Note] can be, the best place first. The store outlasts the socket's folder, but its
// disk may be full.
func (n *Node) notePaths() (paths []string) {
	cfg := n.Settings()
	if e := cfg.NATS.Embedded; e != nil {
		paths = append(paths, filepath.Join(e.StoreDir, "fairlead.handover"))
	}
	return append(paths, cfg.Listen.Socket+".handover")
}

// ReturnAll gives the jobs that apps still hold back to their queues, or leaves them for the next agent. It waits until
// the leaders have answered or ctx ends, and returns the running jobs that it has left.
func (n *Node) ReturnAll(ctx context.Context) ([]*broker.Message, error) {
	n.Book.ReturnAll()
	note, running := n.Book.Left()
	if len(note.Jobs) > len(n.bequeathed.Jobs) {
		n.bequeathed = note
		n.writeNote()
		n.tellLeaders(ctx, running)
	}
	return running, n.Book.WaitIdle(ctx)
}

// noteUnwritten adds the decisions that the closed members could not store to the note.
func (n *Node) noteUnwritten() {
	unwritten := map[string]*wal.Unwritten{}
	for name, member := range n.Roster().Members() { // order does not matter: the members are independent
		if u := member.Unwritten(); u != nil {
			unwritten[name] = u
		}
	}
	if len(unwritten) > 0 {
		n.bequeathed.Stopped, n.bequeathed.Unwritten = time.Now(), unwritten
		n.writeNote()
	}
}

func (n *Node) writeNote() {
	data, err := json.Marshal(n.bequeathed)
	for _, path := range n.notePaths() {
		_ = os.Remove(path) // others may write to the socket's folder, so follow no link
		if err = durable.Create(path, data, 0o600); err == nil {
			return
		}
	}
	n.Log.Warn("the note for the next agent cannot be saved, so that agent starts as it does after a crash", "error", err)
}

// tellLeaders records in the journals that a clean stop has left these jobs, in case no agent reads the note.
func (n *Node) tellLeaders(ctx context.Context, running []*broker.Message) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	answered := make(chan struct{}, len(running))
	for _, m := range running {
		n.Member(m.Queue).Post(func(member *leader.Member) {
			member.Transfer(leader.Adopt{Seq: m.Seq, Token: tokenOf(m), Leave: true}, func(queue.Status, *inflight.Job, *inflight.Attempt) { answered <- struct{}{} })
		})
	}
	for range running {
		select {
		case <-answered:
		case <-ctx.Done():
			return
		}
	}
}

// readNote reads the previous agent's note, if there is one. It deletes the file, so that no later agent acts on it.
func (n *Node) readNote() {
	for _, path := range n.notePaths() {
		var note delivery.Note
		file, _, err := durable.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = errors.Join(json.NewDecoder(file).Decode(&note), file.Close())
		}
		_ = os.Remove(path) // if it stays, the leaders refuse whatever is outdated
		if err != nil {
			n.Log.Warn("the previous agent's note cannot be read, so this agent starts as it does after a crash", "file", path, "error", err)
		} else if note.Stopped.After(n.inherited.Stopped) {
			n.inherited = note
		}
	}
}

// Inherit adopts the jobs that the previous agent has left. Call it before the socket answers.
func (n *Node) Inherit() {
	if len(n.inherited.Jobs) == 0 {
		return
	}
	n.Log.Info("adopting the jobs that the previous agent has left with their workers", "jobs", len(n.inherited.Jobs))
	n.Book.Inherit(n.inherited, func(queue string) time.Duration {
		def, _ := n.Definition(queue)
		return def.AckWait
	})
}
