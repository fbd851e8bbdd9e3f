package sharedsyncs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

var (
	// shownSequence finds the sequences in acks, stream infos, notices, direct reads and deliveries.
	shownSequence = regexp.MustCompile(`(?:"seq":|"last_seq":|Nats-Sequence: |\.S\.reader\.\d+\.)(\d+)`)
	shownDeletion = regexp.MustCompile(`answer\.delete\.(\d+) [^\n]*\n[^\n]*"success":true`)
)

// history is what a load has done to the stream.
type history struct {
	subjects map[uint64]string // of all messages that were ever stored
	doomed   map[uint64]bool   // the load deletes these
	ring     uint64            // the stream's limit of messages, if it discards old ones
}

// shown is what the server has told its clients up to some moment.
type shown struct {
	last    uint64
	deleted []uint64
}

func (s *shown) read(c call) {
	if !strings.HasPrefix(c.path, "socket:") {
		return
	}
	text := strings.Join(c.texts, "")
	for _, m := range shownSequence.FindAllStringSubmatch(text, -1) {
		seq, _ := strconv.ParseUint(m[1], 10, 64)
		s.last = max(s.last, seq)
	}
	for _, m := range shownDeletion.FindAllStringSubmatch(text, -1) {
		seq, _ := strconv.ParseUint(m[1], 10, 64)
		s.deleted = append(s.deleted, seq)
	}
}

// nameOf returns the last token of a subject. A message may only be replaced by a later one with the same name.
func nameOf(subject string) string { return subject[strings.LastIndex(subject, ".")+1:] }

// judge returns an error if a recovered store lacks something that was shown.
func (h *history) judge(c *client, s shown) error {
	last, contents := c.state().LastSeq, c.contents()
	if last < s.last {
		return fmt.Errorf("message %d was shown, but the stream ends at %d", s.last, last)
	}
	newest := map[string]uint64{}
	for seq, subject := range h.subjects {
		if got, kept := contents[seq]; kept && got != subject {
			return fmt.Errorf("message %d has the subject %s instead of %s", seq, got, subject)
		} else if kept || seq <= last && (h.doomed[seq] || h.ring > 0 && seq+h.ring <= last) {
			newest[nameOf(subject)] = max(newest[nameOf(subject)], seq)
		}
	}
	for seq := uint64(1); seq <= s.last; seq++ {
		if newest[nameOf(h.subjects[seq])] < seq {
			return fmt.Errorf("message %d (%s) is lost, and nothing replaces it", seq, h.subjects[seq])
		}
	}
	for _, seq := range s.deleted {
		if contents[seq] != "" {
			return fmt.Errorf("message %d has returned after its delete was confirmed", seq)
		}
	}
	return checkFiredSchedules(contents)
}

// checkFiredSchedules returns an error if more schedules would fire a second time than on a stock server. That has at
// most one whose due message is stored, and which is not yet removed.
func checkFiredSchedules(contents map[uint64]string) error {
	subjects, repeats := slices.Collect(maps.Values(contents)), 0
	for _, subject := range subjects {
		if strings.HasPrefix(subject, "s.due.") && slices.Contains(subjects, "s.at."+nameOf(subject)) {
			repeats++
		}
	}
	if repeats > 1 {
		return fmt.Errorf("%d schedules would fire twice", repeats)
	}
	return nil
}

// watch reads the stream in every way until the returned function is called.
func (c *client) watch() (stop func()) {
	_, err := c.js.Subscribe("s.>", func(*nats.Msg) {}, nats.ConsumerName("reader"), nats.AckNone(), nats.ConsumerMemoryStorage())
	check(c.t, err)
	done := make(chan struct{})
	var readers sync.WaitGroup
	for subject, request := range map[string]string{"$JS.API.STREAM.INFO.S": "", "$JS.API.DIRECT.GET.S": `{"last_by_subj":"s.>"}`} {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(time.Millisecond):
					_, _ = c.Request(subject, []byte(request), timeout)
				}
			}
		})
	}
	return func() { close(done); readers.Wait() }
}

// learn reads notices until done returns true.
func (h *history) learn(c *client, notices *nats.Subscription, done func() bool) {
	for !done() {
		m := c.next(notices)
		h.subjects[sequenceOf(m)] = m.Header.Get(nats.JSSubject)
	}
}

func (h *history) count(prefix string) (n int) {
	for _, subject := range h.subjects {
		if strings.HasPrefix(subject, prefix) {
			n++
		}
	}
	return n
}

// run publishes new jobs, duplicates, overwrites and schedules in bursts. It deletes a part of the jobs meanwhile, and
// at times all recent ones, which empties files. It returns how many publishes found the stream full.
func (h *history) run(c *client, schedules bool) (refused int) {
	random, notices := rand.New(rand.NewPCG(1, 2)), c.subscribe("notice.>")
	defer c.watch()()
	var deletes []*nats.Msg
	var due int
	for round := range 6 {
		burst, from := deletes, uint64(len(h.subjects))
		for i := range 120 {
			switch name, r := fmt.Sprint(round, "-", i), random.IntN(30); {
			case r == 0 && round%3 != 1:
				burst = append(burst, message(fmt.Sprint("s.key.k", random.IntN(3)), nats.MsgRollup, nats.MsgRollupSubject))
			case r == 1 && schedules:
				burst = append(burst, schedule(fmt.Sprint("later", random.IntN(3)), time.Now().Add(time.Hour)))
			case r == 2:
				burst = append(burst, job(fmt.Sprint(round, "-", random.IntN(i+1))))
			case r > 15 && schedules:
				burst, due = append(burst, schedule("due"+name, time.Now())), due+1
			default:
				burst = append(burst, job(name))
			}
		}
		random.Shuffle(len(burst), func(i, j int) { burst[i], burst[j] = burst[j], burst[i] })
		refused += strings.Count(strings.Join(c.send(burst...), ""), "maximum bytes exceeded")
		h.learn(c, notices, func() bool { return h.count("s.due.") == due })
		last := c.state().LastSeq
		h.learn(c, notices, func() bool { return uint64(len(h.subjects)) == last })
		deletes = nil
		for seq := from + 1; seq <= last; seq++ {
			if !strings.HasPrefix(h.subjects[seq], "s.at.") && (round%3 == 1 || random.IntN(4) == 0) {
				deletes, h.doomed[seq] = append(deletes, deletion(seq)), true
			}
		}
	}
	c.send(deletes...)
	return refused
}

// replay cuts the power at the last moment of each sync, and at the end. It returns the first violation.
func (h *history) replay(t *testing.T, store string, d *disk, calls []call) error {
	var s shown
	var cuts int
	cut := func(tear int) error {
		cuts++
		dir := filepath.Join(t.TempDir(), "store")
		defer func() { _ = os.RemoveAll(dir) }()
		check(t, os.CopyFS(dir, os.DirFS(store)))
		d.cut(t, filepath.Join(dir, blocks), tears[tear].leave)
		c := open(t, server.Options{StoreDir: dir})
		defer c.stop()
		if err := h.judge(c, s); err != nil {
			return fmt.Errorf("after power cut %d, which left %s of the unsynced bytes: %w", cuts, tears[tear].name, err)
		}
		return nil
	}
	for _, c := range calls {
		if c.ended {
			for tear := range tears {
				if err := cut(tear); err != nil {
					return err
				}
			}
		}
		s.read(c)
		d.apply(c)
	}
	if s.last != uint64(len(h.subjects)) || len(s.deleted) == 0 {
		t.Errorf("the trace shows %d of %d messages, and %d deletes", s.last, len(h.subjects), len(s.deleted))
	}
	t.Logf("%d messages, %d deletes, %d power cuts", s.last, len(s.deleted), cuts+1)
	return cut(0)
}

// withoutSync returns the calls without the end of the first sync of a block.
func withoutSync(calls []call) (rest []call) {
	for i, c := range calls {
		if c.ended && strings.HasSuffix(c.path, ".blk") {
			return append(rest, calls[i+1:]...)
		}
		rest = append(rest, c)
	}
	return rest
}

func TestAPowerCutLosesNothingThatWasShown(t *testing.T) {
	const small = 127_000 // a stream of this size has the smallest blocks
	for name, x := range map[string]struct {
		config    nats.StreamConfig
		schedules bool
	}{
		"a stream that refuses when it is full": {config: nats.StreamConfig{MaxBytes: small, Discard: nats.DiscardNew, MaxMsgsPerSubject: 1}},
		"a stream that discards old messages":   {config: nats.StreamConfig{MaxBytes: small, MaxMsgs: 280}},
		"a stream with schedules":               {config: nats.StreamConfig{MaxBytes: 4 * small}, schedules: true},
	} {
		t.Run(name, func(t *testing.T) {
			// A recovered store gets settings without schedules, so that it stays as the power cut has left it.
			store, settings := newStore(t, x.config, x.schedules), newStore(t, x.config, false)
			d, control := readDisk(t, filepath.Join(store, blocks)), readDisk(t, filepath.Join(store, blocks))
			c, file := trace(t, store, "-e", tracedCalls, "-e", "inject=fsync:delay_enter=5000")
			h := &history{subjects: c.contents(), doomed: map[uint64]bool{}, ring: uint64(x.config.MaxMsgs)}
			c.send(message("s.job.alone"))
			h.subjects[oldMessages+1] = "s.job.alone"
			refused := h.run(c, x.schedules)
			discarded := c.state().FirstSeq > 1
			c.stop()

			calls := readTrace(t, file)
			check(t, h.replay(t, settings, d, calls))
			if err := h.replay(t, settings, control, withoutSync(calls)); err == nil {
				t.Error("the test does not notice a missing sync")
			}
			if x.config.Discard == nats.DiscardNew && refused == 0 || h.ring > 0 && !discarded || len(d.files) < 3 {
				t.Errorf("the load is too small: %d refusals, old messages discarded: %v, %d files", refused, discarded, len(d.files))
			}
		})
	}
}
