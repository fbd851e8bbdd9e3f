package provision

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/streams"
)

func TestWhatAPowerCutCanLose(t *testing.T) {
	always := &config.Embedded{SyncInterval: config.SyncAlways}
	for name, c := range map[string]struct {
		storage      broker.Storage
		embedded     *config.Embedded
		atRisk, says string
		seconds      float64
	}{
		"every write synced":   {broker.Storage{Replicas: 1}, always, "nothing", "no confirmed job", 0},
		"an interval":          {broker.Storage{Replicas: 1}, &config.Embedded{SyncInterval: 1500 * time.Millisecond}, "recent_writes", "last 1.5s", 1.5},
		"memory despite syncs": {broker.Storage{Replicas: 1, Memory: true}, always, "everything", "restart", 0},
		"async despite syncs":  {broker.Storage{Replicas: 1, Async: true}, always, "recent_writes", "persist_mode", 0},
		"an outside server":    {broker.Storage{Replicas: 1}, nil, "unknown", "unknown whether the server has", 0},
		"replicas":             {broker.Storage{Replicas: 3}, nil, "unknown", "3 servers", 0},
		"a dead server":        {broker.Storage{Replicas: 3, Lacking: 1}, nil, "unknown", "only 2 of 3 servers", 0},
		"that, in memory":      {broker.Storage{Replicas: 3, Lacking: 1, Memory: true}, nil, "everything", "only 2 of 3 servers", 0},
		"replicas in memory":   {broker.Storage{Replicas: 5, Memory: true}, nil, "everything", "all 5 servers", 0},
	} {
		d := durabilityOf(c.storage, c.embedded, streams.SyncsUnknown)
		if d.AtRisk != c.atRisk || !strings.Contains(d.Says, c.says) || d.SyncIntervalSeconds != c.seconds ||
			d.Replicas != c.storage.Replicas || (d.Storage == "memory") != c.storage.Memory {
			t.Errorf("%s: %+v", name, d)
		}
	}
}
