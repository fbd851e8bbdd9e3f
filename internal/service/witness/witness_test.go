package witness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/streams"
)

var buckets = map[string]streams.BucketOrigin{
	"none":     {},
	"old":      {Created: time.Unix(10, 0), FirstSeq: 10},
	"new":      {Created: time.Unix(20, 0), FirstSeq: 20},
	"copied":   {Created: time.Unix(30, 0), FirstSeq: 10},
	"restored": {Created: time.Unix(40, 0), FirstSeq: 5, Restored: true},
	"newest":   {Created: time.Unix(50, 0), FirstSeq: 50},
}

func settings(t *testing.T) *config.Config {
	return &config.Config{NATS: config.NATS{URLs: config.URLs{"nats://u:secret@a", "nats://b"}, Prefix: "fl"}, Listen: config.Listen{Socket: filepath.Join(t.TempDir(), "a.sock")}}
}

func hasLoss(w *Witness) bool {
	_, warning := w.Loss()
	return warning != ""
}

func TestWhatCountsAsALoss(t *testing.T) {
	for script, want := range map[string]struct {
		lost   bool
		logged int
	}{
		"none old old":                  {false, 0},
		"old restart old":               {false, 0},
		"old none none":                 {true, 1},
		"old none new new":              {true, 1},
		"old new":                       {true, 1},
		"old restart new":               {true, 1},
		"old restart none restart none": {true, 2},
		"old restart new restart new":   {false, 1},
		"old none old":                  {false, 1},
		"old new old":                   {false, 1},
		"old restart copied":            {false, 0},
		"old restart restored":          {false, 0},
		"old new restored":              {false, 1},
		"restored restart newest":       {true, 1},
	} {
		var log strings.Builder
		cfg, logger := settings(t), hclog.New(&hclog.LoggerOptions{Output: &log})
		w := New(cfg, logger)
		for step := range strings.FieldsSeq(script) {
			if step == "restart" {
				w = New(cfg, logger)
			} else {
				w.Observe(buckets[step])
			}
		}
		if hasLoss(w) != want.lost || strings.Count(log.String(), "has lost its store") != want.logged {
			t.Errorf("%s: the loss is %v, want %+v\n%s", script, hasLoss(w), want, &log)
		}
	}
}

func TestOnlyAFileAboutTheSamePlaceCounts(t *testing.T) {
	for name, change := range map[string]func(*config.Config){
		"the same servers": func(c *config.Config) { c.NATS.URLs = config.URLs{"nats://b", "nats://u:other@a"} },
		"another URL":      func(c *config.Config) { c.NATS.URLs = config.URLs{"nats://c"} },
		"another prefix":   func(c *config.Config) { c.NATS.Prefix = "shop" },
		"another domain":   func(c *config.Config) { c.NATS.Domain = "hub" },
		"another bucket":   func(c *config.Config) { c.Coordination.Bucket = "shop" },
		"a damaged file":   func(c *config.Config) { _ = os.Truncate(c.Listen.Socket+fileSuffix, 9) },
		"no folder":        func(c *config.Config) { c.Listen.Socket += "/none/a.sock" },
	} {
		cfg := settings(t)
		New(cfg, hclog.NewNullLogger()).Observe(buckets["old"])
		if data, err := os.ReadFile(cfg.Listen.Socket + fileSuffix); err != nil || strings.Contains(string(data), "secret") {
			t.Fatalf("the file has %s, %v", data, err)
		}
		change(cfg)
		w := New(cfg, hclog.NewNullLogger())
		if w.Observe(buckets["new"]); hasLoss(w) != (name == "the same servers") {
			t.Errorf("%s: the loss is %v", name, hasLoss(w))
		}
	}
}

func TestALossIsReportedForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(settings(t), hclog.NewNullLogger())
		w.Observe(buckets["old"])
		w.Observe(buckets["new"])
		time.Sleep(24*time.Hour - 1)
		before := hasLoss(w)
		if time.Sleep(time.Nanosecond); !before || hasLoss(w) {
			t.Errorf("the loss is %v just before a day has passed, and then %v", before, hasLoss(w))
		}
	})
}
