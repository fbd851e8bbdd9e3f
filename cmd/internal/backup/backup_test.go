package backup

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

const delayConfig = `{"name":"FL_DELAY_q","first_seq":10,"storage":"file","allow_msg_schedules":true}`

func message(seq uint64, subject, headers string) entry {
	body := []byte(headers + "payload")
	return entry{Name: subject, Sequence: seq, Timestamp: 1, HeaderSize: int64(len(headers)), PayloadSize: int64(len("payload")), Body: body}
}

func scheduled(seq uint64, job string) entry { return message(seq, "at."+job, "") }

func due(seq uint64, job string) entry {
	return message(seq, "due."+job, "NATS/1.0\r\nNats-Scheduler: at."+job+"\r\n\r\n")
}

// writeBackup writes a backup of a stream with the sequences 10 to last.
func writeBackup(t *testing.T, config string, last uint64, list ...entry) string {
	t.Helper()
	dir, f := filepath.Join(t.TempDir(), "backup"), &folder{meta: map[string]json.RawMessage{"config": json.RawMessage(config)}}
	err := f.write(dir, server.StreamState{FirstSeq: 10, LastSeq: last, Msgs: uint64(len(list))}, func(visit func(entry) error) error {
		for _, e := range list {
			if err := visit(e); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// describeBackup returns a backup as "first..last messages: seq:subject …".
func describeBackup(t *testing.T, dir string) string {
	t.Helper()
	f, err := openFolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("%d..%d %d:", f.state.FirstSeq, f.state.LastSeq, f.state.Msgs)
	if err := f.forEach(func(e entry) error { text += fmt.Sprintf(" %d:%s", e.Sequence, e.Name); return nil }); err != nil {
		t.Fatal(err)
	}
	return text
}

func TestMergeAddsOnlyWhatTheFirstBackupMissed(t *testing.T) {
	first := writeBackup(t, delayConfig, 13, due(10, "old"), scheduled(11, "read"), scheduled(13, "later"))
	second := writeBackup(t, delayConfig, 16, due(10, "old"), scheduled(13, "later"), due(14, "read"), due(15, "missed"), scheduled(16, "new"))
	target := filepath.Join(t.TempDir(), "new", "merged")
	if added, err := Merge(first, second, target); added != 1 || err != nil {
		t.Fatal(added, err)
	}
	if got, want := describeBackup(t, target), "10..15 4: 10:due.old 11:at.read 13:at.later 15:due.missed"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestSkip(t *testing.T) {
	for want, source := range map[string]string{
		"10..112 1: 11:at.job": writeBackup(t, delayConfig, 12, scheduled(11, "job")),
		"110..109 0:":          writeBackup(t, delayConfig, 9),
	} {
		target := filepath.Join(t.TempDir(), "skipped")
		next, err := Skip(source, target, 100)
		if got := describeBackup(t, target); got != want || err != nil || !strings.Contains(want, fmt.Sprint("..", next-1)) {
			t.Errorf("%s and then %d (%v), want %s", got, next, err, want)
		}
	}
}

func TestBadInputIsNamedAndLeavesNoTarget(t *testing.T) {
	good, newer := writeBackup(t, delayConfig, 11, scheduled(10, "a")), writeBackup(t, delayConfig, 12, due(12, "b"))
	changed := func(file, text string) string {
		dir := writeBackup(t, delayConfig, 11, scheduled(10, "a"))
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	merge := func(a, b string) func(string) error {
		return func(target string) error { _, err := Merge(a, b, target); return err }
	}
	skip := func(source string, n uint64) func(string) error {
		return func(target string) error { _, err := Skip(source, target, n); return err }
	}
	queue := writeBackup(t, `{"name":"FL_Q_q"}`, 9)
	for want, run := range map[string]func(target string) error{
		"was not created by":             skip(t.TempDir(), 1),
		"older than 2.15":                skip(changed(legacyArchiveFile, ""), 1),
		"did not finish":                 skip(changed(metaFile, ""), 1),
		"cut short":                      skip(changed(archiveFile, ""), 1),
		"the amount to skip cannot be 0": skip(good, 0),
		"choose a number from 1 to":      skip(good, MaxSkip+1),
		"different streams":              merge(good, queue),
		"no delayed jobs":                merge(queue, queue),
		"earlier backup as the first":    merge(newer, good),
		"exceed the limits":              merge(writeBackup(t, strings.Replace(delayConfig, "{", `{"max_msgs":1,`, 1), 11, scheduled(10, "a")), newer),
	} {
		target := filepath.Join(t.TempDir(), "target")
		if err := run(target); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want an error with %q", err, want)
		}
		if _, err := os.Stat(target); err == nil {
			t.Errorf("%s: a target is left", want)
		}
	}
	before := describeBackup(t, newer)
	if _, err := Skip(good, newer, 1); err == nil || !strings.Contains(err.Error(), "exists") || describeBackup(t, newer) != before {
		t.Errorf("a target that exists: %v", err)
	}
}
