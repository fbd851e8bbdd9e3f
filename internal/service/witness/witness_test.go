package witness

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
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

	"accepted":       {Created: time.Unix(20, 0), FirstSeq: 20, Acceptance: "1"},
	"accepted-again": {Created: time.Unix(20, 0), FirstSeq: 20, Acceptance: "2"},
}

func settings(t *testing.T) *config.Config {
	return &config.Config{NATS: config.NATS{URLs: config.URLs{"nats://u:secret@a", "nats://b"}, Prefix: "fl"}, Listen: config.Listen{Socket: filepath.Join(t.TempDir(), "a.sock")}}
}

func hasLoss(w *Witness) bool {
	_, warning := w.Loss()
	return warning != ""
}

// serve starts an agent that sees the named bucket, and serves.
func serve(cfg *config.Config, bucket string) *Witness {
	w := New(cfg, hclog.NewNullLogger())
	w.Observe(buckets[bucket])
	w.Serve()
	return w
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWhatCountsAsALoss(t *testing.T) {
	// The agents serve from their start, except after "refused" and before "serve".
	for script, want := range map[string]struct {
		lost   bool
		logged int
	}{
		"none old old":                             {false, 0},
		"old restart old":                          {false, 0},
		"old none none":                            {true, 1},
		"old none new new":                         {true, 1},
		"old new":                                  {true, 1},
		"old restart new":                          {true, 1},
		"old restart none restart none":            {true, 2},
		"old restart new restart new":              {true, 2},
		"old none old":                             {false, 1},
		"old new old":                              {false, 1},
		"old new restart old":                      {false, 1},
		"old new newest new":                       {true, 1},
		"old restart copied":                       {false, 0},
		"old restart restored":                     {false, 0},
		"old new restart restored":                 {false, 1},
		"restored restart newest":                  {true, 1},
		"old refused new restart new":              {true, 2},
		"old refused new restart old":              {false, 1},
		"refused old restart new":                  {false, 0},
		"refused old new serve":                    {false, 0},
		"refused old serve restart new":            {true, 1},
		"old new accepted restart accepted":        {false, 1},
		"old restart accepted":                     {false, 0},
		"old new accepted newest":                  {true, 2},
		"old new accepted old accepted":            {true, 2},
		"old accepted old accepted accepted-again": {false, 1},
	} {
		var log strings.Builder
		cfg, logger := settings(t), hclog.New(&hclog.LoggerOptions{Output: &log})
		var w *Witness
		for step := range strings.FieldsSeq("restart " + script) {
			switch step {
			case "refused":
				w = New(cfg, logger)
			case "restart":
				w = New(cfg, logger)
				w.Serve()
			case "serve":
				w.Serve()
			default:
				w.Observe(buckets[step])
			}
		}
		if hasLoss(w) != want.lost || strings.Count(log.String(), "has lost its store") != want.logged {
			t.Errorf("%s: the loss is %v, want %+v\n%s", script, hasLoss(w), want, &log)
		}
	}
}

func TestOnlyAnOwnFileAboutTheSamePlaceCounts(t *testing.T) {
	file := func(c *config.Config) string { return c.Listen.Socket + fileSuffix }
	for name, c := range map[string]struct {
		change func(*config.Config)
		counts bool
	}{
		"another password": {func(c *config.Config) { c.NATS.URLs = config.URLs{"nats://b", "nats://u:other@a"} }, true},
		"another user":     {func(c *config.Config) { c.NATS.URLs = config.URLs{"nats://z:p%40@a", "nats://token@b"} }, true},
		"no user":          {func(c *config.Config) { c.NATS.URLs = config.URLs{"nats://a", "nats://b"} }, true},
		"a file of 1.4.0": {func(c *config.Config) {
			place := "url=" + config.URLs{"nats://u:secret@a"}.String() + " domain= prefix=fl bucket="
			c.NATS.URLs = config.URLs{"nats://a"}
			check(t, os.WriteFile(file(c), []byte(`{"place":"`+place+`","bucket":{"created":"1970-01-01T00:00:10Z","first_seq":10}}`), 0o600))
		}, true},
		"another URL":        {change: func(c *config.Config) { c.NATS.URLs = config.URLs{"nats://c"} }},
		"another prefix":     {change: func(c *config.Config) { c.NATS.Prefix = "shop" }},
		"another domain":     {change: func(c *config.Config) { c.NATS.Domain = "hub" }},
		"another bucket":     {change: func(c *config.Config) { c.Coordination.Bucket = "shop" }},
		"an embedded server": {change: func(c *config.Config) { c.NATS.Embedded = &config.Embedded{StoreDir: t.TempDir()} }},
		"a damaged file":     {change: func(c *config.Config) { check(t, os.Truncate(file(c), 9)) }},
		"a file for all":     {change: func(c *config.Config) { check(t, os.Chmod(file(c), 0o666)) }},
		"no folder":          {change: func(c *config.Config) { c.Listen.Socket += "/none/a.sock" }},
	} {
		cfg := settings(t)
		serve(cfg, "old")
		if data, err := os.ReadFile(file(cfg)); err != nil || strings.Contains(string(data), "secret") {
			t.Fatalf("the file has %s, %v", data, err)
		}
		c.change(cfg)
		if w := serve(cfg, "new"); hasLoss(w) != c.counts {
			t.Errorf("%s: the loss is %v", name, hasLoss(w))
		}
	}
}

func TestALinkOrAPipeIsReplaced(t *testing.T) {
	other := settings(t)
	serve(other, "old")
	for name, create := range map[string]func(path string) error{
		"a link": func(path string) error { return os.Symlink(other.Listen.Socket+fileSuffix, path) },
		"a pipe": func(path string) error { return syscall.Mkfifo(path, 0o600) },
	} {
		cfg := settings(t)
		check(t, create(cfg.Listen.Socket+fileSuffix))
		if hasLoss(serve(cfg, "new")) || !hasLoss(serve(cfg, "newest")) {
			t.Errorf("%s was read, or was not replaced", name)
		}
	}
	if !hasLoss(serve(other, "new")) {
		t.Error("the target of the link was changed")
	}
}

func TestAnyFolderThatIsLeftRemembersTheStore(t *testing.T) {
	for kept := range 4 {
		cfg := settings(t)
		folders := []string{filepath.Dir(cfg.Listen.Socket), t.TempDir(), t.TempDir(), t.TempDir()}
		t.Setenv("STATE_DIRECTORY", folders[1]+":/another")
		t.Setenv("CACHE_DIRECTORY", folders[2])
		cfg.NATS.Embedded = &config.Embedded{StoreDir: folders[3]}
		serve(cfg, "old")
		for i, folder := range folders {
			if i != kept {
				check(t, errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700)))
			}
		}
		if !hasLoss(serve(cfg, "new")) {
			t.Errorf("folder %d does not remember the store", kept)
		}
	}
}

func TestInstallationsCanShareAFolder(t *testing.T) {
	t.Setenv("STATE_DIRECTORY", t.TempDir())
	shop := settings(t)
	shop.NATS.Prefix = "shop"
	serve(settings(t), "old")
	if hasLoss(serve(shop, "newest")) || !hasLoss(serve(settings(t), "new")) {
		t.Error("one installation has changed the record of the other")
	}
}

func TestTheNewestFileCounts(t *testing.T) {
	cfg := settings(t)
	t.Setenv("STATE_DIRECTORY", t.TempDir())
	serve(cfg, "old")
	serve(cfg, "new")
	check(t, os.Chtimes(cfg.Listen.Socket+fileSuffix, time.Time{}, time.Now().Add(-time.Hour)))
	serve(settings(t), "accepted") // as with another socket
	if hasLoss(New(cfg, hclog.NewNullLogger())) {
		t.Error("the older file counts")
	}
}

func TestALossKeepsItsTimeForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, began := settings(t), time.Now()
		serve(cfg, "old")
		w := serve(cfg, "new")
		time.Sleep(365 * 24 * time.Hour)
		for _, w := range []*Witness{w, serve(cfg, "newest")} {
			if noticed, warning := w.Loss(); !noticed.Equal(began) || !strings.Contains(warning, "fairlead store accept-loss") {
				t.Errorf("the loss was noticed at %v: %s", noticed, warning)
			}
		}
	})
}
