package delivered

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func create(t *testing.T) (r *Record, prefix string) {
	prefix = filepath.Join(t.TempDir(), "agent.sock.delivered.")
	r, err := Create(prefix, "boot")
	expect.Equal(t, "the error", err, nil)
	t.Cleanup(r.Close)
	return r, prefix
}

func TestEveryNotedJobIsListedOrBelowTheFloor(t *testing.T) {
	r, prefix := create(t)
	random, noted := rand.New(rand.NewPCG(1, 2)), map[string][]queue.Holding{}
	for i := range uint64(300) {
		name := []string{"busy", "busy", "busy", "quiet"}[i%4]
		jobs := make([]queue.Holding, 1+random.IntN(map[string]int{"busy": 1500, "quiet": 3}[name]))
		for j := range jobs {
			jobs[j] = queue.Holding{Seq: 1 + random.Uint64N(1<<50), Take: i + 1 + random.Uint64N(3)} // takes overlap
		}
		expect.Equal(t, "the error", r.Add(name, jobs), nil)
		noted[name] = append(noted[name], jobs...)
	}
	r.Close()
	past := Earlier(prefix)[0]
	for name, jobs := range noted {
		d := past.Of(name)
		missing := slices.DeleteFunc(slices.Clone(jobs), func(j queue.Holding) bool { return j.Take <= d.Floor || slices.Contains(d.Jobs, j) })
		expect.Equal(t, name, fmt.Sprint(d.Boot, " ", len(missing), len(d.Jobs)), fmt.Sprint("boot ", 0, min(len(jobs), ringEntries)))
	}
	expect.Equal(t, "the quiet queue's floor", past.Of("quiet").Floor, 0)
	expect.Equal(t, "the jobs of another queue", len(past.Of("other").Jobs), 0)
	info, _ := os.Stat(prefix + "boot")
	expect.Equal(t, "the file is bounded", info.Size() <= blockBytes+2*sectionBytes, true)
}

func TestWhichRecordsAreTrusted(t *testing.T) {
	for name, c := range map[string]struct {
		event   func(r *Record, path string) error
		trusted int
	}{
		"its agent has ended": {func(r *Record, _ string) error { r.Close(); return nil }, 1},
		"its agent lives":     {func(*Record, string) error { return nil }, 0},
		"a clean stop":        {func(r *Record, _ string) error { r.Delete(); return nil }, 0},
		"a failed write": {func(r *Record, _ string) error {
			r.rings["q"].offset = -1 << 20
			if r.Add("q", []queue.Holding{{Seq: 2, Take: 2}}) == nil {
				return errors.New("the write has succeeded")
			}
			return nil
		}, 0},
		"others can write to it": {func(r *Record, path string) error { r.Close(); return os.Chmod(path, 0o666) }, 0},
		"a copy": {func(r *Record, path string) error {
			r.Close()
			data, err := os.ReadFile(path)
			return errors.Join(err, os.WriteFile(path+"-copy", data, 0o600), os.Rename(path+"-copy", path))
		}, 0},
		"a link": {func(r *Record, path string) error {
			r.Close()
			moved := filepath.Join(filepath.Dir(path), "moved")
			return errors.Join(os.Rename(path, moved), os.Symlink(moved, path))
		}, 0},
		"the header of another boot": {func(r *Record, _ string) error {
			_, err := r.file.WriteAt([]byte("other"), 0)
			r.Close()
			return err
		}, 0},
	} {
		r, prefix := create(t)
		expect.Equal(t, name, errors.Join(r.Add("q", []queue.Holding{{Seq: 1, Take: 1}}), c.event(r, prefix+"boot")), nil)
		expect.Equal(t, name, len(Earlier(prefix)), c.trusted)
	}
}
