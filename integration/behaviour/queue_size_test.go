//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// presetQueues returns the given number of queues with the preset. The last one comes first in the file.
func presetQueues(count int, size string) string {
	text := "defaults: {preset: recommended, storage: {size: " + size + "}}\nqueues:\n"
	for i := range count {
		text += fmt.Sprintf("  - q%d\n", count-i)
	}
	return text
}

func TestSizesThatDoNotFitGetOneSizeThatDoes(t *testing.T) {
	for name, limits := range map[string]string{"the account's limit": "max_file: 2GB", "the limit of one stream": "max_file: 100GB, disk_max_stream_bytes: 40MB"} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server, files := harness.StartNATSWith(t, accountWith(limits)), harness.Identity{Dir: harness.TempDir(t)}
			run := func(queues string, args ...string) (string, int) {
				files.Write(t, "f.yaml", "nats: {url: "+server.URL+", allow_unsynced: true}\n"+queues)
				_, said, code := harness.Command(t, nil, append(args, "--config", files.Dir+"/f.yaml")...)
				return said, code
			}
			streams := func() int {
				info, err := server.JetStream().AccountInfo(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				return info.Streams
			}
			refused := func(queues string) {
				before := streams()
				for _, command := range [][]string{{"validate", "--connect"}, {"setup"}} {
					said, code := run(queues, command...)
					if code == 0 || strings.Count(said, "size:") != 1 || !strings.Contains(said, "storage: {size: 128MiB}") || strings.Contains(said, "max_bytes") {
						t.Errorf("%s exits with %d: %s", command, code, said)
					}
				}
				harness.Equal(t, "streams after the refusal", streams(), before)
			}
			accepted := func(queues string) {
				for _, command := range [][]string{{"validate", "--connect"}, {"setup"}} {
					if said, code := run(queues, command...); code != 0 {
						t.Fatalf("%s exits with %d: %s", command, code, said)
					}
				}
			}
			refused(presetQueues(13, "4GiB"))
			if name == "the account's limit" { // two queues take all of it, and must shrink for the others
				accepted(presetQueues(2, "1GiB"))
				refused(presetQueues(13, "1GiB"))
			}
			accepted(presetQueues(13, "128MiB"))
		})
	}
}

func TestAReloadWithQueuesThatDoNotFitLeavesTheOthersServing(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATSWith(t, accountWith("max_file: 2GB"))
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: presetQueues(1, "1GiB")})
	a.Reload("  - q1\n", "  - q1\n  - q2\n  - q3\n", "reloaded")
	harness.Eventually(t, "the status names the size", harness.Timeout, func() bool {
		return strings.Contains(strings.Join(a.Warnings(), "\n"), "storage: {size: 512MiB}")
	})
	a.Publish("q1", "x")
	a.App("q1").Take(1, 1)
	a.Reload("1GiB", "512MiB", "reloaded")
	harness.Eventually(t, "the new queues serve", harness.Timeout, func() bool {
		_, refused := a.TryPublish("q3", "x")
		return refused == nil
	})
}
