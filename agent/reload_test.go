package agent

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/config"
)

// A change of any setting is taken over by a running agent, or refused: as the reference says of it.
func TestReloadTakesOverWhatTheReferenceSays(t *testing.T) {
	base := map[string]any{
		"dashboard": map[string]any{"user_header": "A", "proxy_secret": "aaaaaaaaaaaaaaaa"},

		"nats":   map[string]any{"url": "nats://a:4222", "user": "a", "password_file": "a", "tls": map[string]any{"ca": "a", "cert": "a", "key": "a"}},
		"queues": []any{queueWith("name", "a"), map[string]any{"name": "b", "plans": map[string]any{"free": nil}}}, "capsules": []any{map[string]any{"name": "main", "queues": []any{"a"}}},
	}
	other := changes()
	page, err := os.ReadFile("../docs/configuration-reference.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `(.*?)` (?:\\|.*){3}\\| (live)? ?\\|.*\\|$").FindAllStringSubmatch(string(page), -1)
	for _, row := range append(rows, []string{"", "queues", ""}, []string{"", "capsules", ""}) {
		path, live := row[1], row[2] != ""
		if strings.HasPrefix(path, "queues[].") && strings.Count(path, ".") > 1 {
			continue // the queues' definitions are compared as a whole
		}
		value, ok := other[path]
		if !ok {
			t.Errorf("%s: this test has no value to change it to: add one", path)
			continue
		}
		delete(other, path)
		before, after := withSetting(base, path, nil), withSetting(base, path, value)
		if strings.HasPrefix(path, "nats.embedded.") {
			before = withSetting(map[string]any{"nats": map[string]any{"embedded": map[string]any{}}, "queues": base["queues"]}, "", nil)
			after = withSetting(before, path, value)
		}
		if only, ok := value.(onlyThis); ok {
			after = withSetting(withSetting(base, "nats", map[string]any{"url": "nats://a:4222"}), path, string(only))
		}
		old := parsed(t, path, before)
		next, _ := keepImplicitCapsules(old, parsed(t, path, after))
		refused := changesNeedingRestart(old, next)
		if (len(refused) == 0) != live {
			t.Errorf("%s: the reference says live %v, and a change of it needs a restart because of %q", path, live, refused)
		}
	}
	if len(other) > 0 {
		t.Errorf("there are no such settings: %q", slices.Sorted(maps.Keys(other)))
	}
}

// Queues and capsules can be added, but not removed.
func TestReloadNamesWhatIsGone(t *testing.T) {
	file := func(queues, capsules string) *config.Config {
		c, _, err := config.Parse("f.yaml", []byte("nats: {url: nats://n}\nqueues: "+queues+"\ncapsules: "+capsules+"\n"), nil)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	one := file("[{name: a}]", "")
	for name, c := range map[string]struct {
		new  *config.Config
		want []string
	}{
		"the same, written out": {file("[{name: a}]", "[{name: a, queues: [a]}]"), nil},
		"another storage":       {file("[{name: a, storage: {type: memory}}]", ""), []string{"storage.type of queue a"}},
		"a queue more":          {file("[{name: b, storage: {type: memory}}, {name: a}]", ""), nil},
		"a capsule instead":     {file("[{name: a}]", "[{name: work, queues: [a]}]"), nil},
		"a queue more in one":   {file("[{name: a}, {name: b}]", "[{name: a, queues: [a, b]}]"), nil},
		"a replicated queue":    {file("[{name: a}, {name: b, storage: {replicas: 3}}]", ""), nil},
		"another queue":         {file("[{name: b}]", ""), []string{"the existing queues (gone: a)", "the existing capsules (gone: a)"}},
		"a queue moved":         {file("[{name: a}, {name: b}]", "[{name: a, queues: [b]}, {name: c, queues: [a]}]"), []string{"the existing queues of capsule a (gone: a)"}},
	} {
		next, _ := keepImplicitCapsules(one, c.new)
		if got := changesNeedingRestart(one, next); !slices.Equal(got, c.want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
}

// onlyThis is a way to sign in, of which there can be one.
type onlyThis string

// changes has another value than the default for each setting.
func changes() map[string]any {
	return map[string]any{
		"agent.id": "other", "agent.drain_timeout": "7s", "agent.poll_interval": "7s",
		"nats.url": "nats://b:4222", "nats.embedded.store_dir": "b", "nats.embedded.listen": "127.0.0.1:1", "nats.embedded.sync_interval": "7s",
		"nats.prefix": "b", "nats.creds": onlyThis("b"), "nats.nkey": onlyThis("b"), "nats.user": "b", "nats.password_file": "b",
		"nats.domain": "b", "nats.allow_unsynced": true, "nats.tls.handshake_first": true, "coordination.max_bytes": "7MiB",
		"nats.token_file": onlyThis("b"), "nats.tls.ca": "b", "nats.tls.cert": "b", "nats.tls.key": "b",
		"listen.socket": "/b", "listen.mode": "0600", "listen.admin_socket": "/b", "listen.probes_http": ":1", "listen.dashboard_http": "",
		"listen.allow_uids": []any{7}, "listen.allow_gids": []any{7}, "listen.publish_uids": []any{7}, "listen.publish_gids": []any{7},
		"capsules[].allow_uids": []any{7}, "capsules[].allow_gids": []any{7},
		"coordination.bucket": "b", "coordination.heartbeat_interval": "1s", "coordination.stale_after": "7s", "coordination.lease_ttl": "7s", "coordination.lead": false,
		"dashboard.anonymous": true, "dashboard.url": "https://b/", "dashboard.user_header": "B", "dashboard.proxy_secret": "bbbbbbbbbbbbbbbb", "dashboard.operators": []any{"b"},
		"log.level": "warn", "log.format": "text", "metrics.top_keys": 7, "readiness.broker": false, "outbox.url": "env:B",
		"events.max_age": "7s", "events.max_bytes": "7MiB", "queues[].subscribe": []any{"a"},
		"queues": []any{queueWith("name", "a"), queueWith("name", "c")}, "queues[].name": "c", "queues[].preset": "recommended", "queues[].revision": 7, "queues[].priority_levels": 7, "queues[].default_priority": 0,
		"queues[].starvation_guard": 7, "queues[].fair_share": true, "queues[].single_active_consumer": true, "queues[].ack_wait": "20s",
		"queues[].timeout": "7s", "queues[].unknown_kind_grace": "7s", "capsules[].failing_after": 7, "queues[].history": "7s", "queues[].steps": true, "queues[].app_cancel": true,
		"queues[].ttl": "7s", "queues[].dedup_window": "7s", "queues[].concurrency_per_key": 7, "queues[].ordered_keys": true,
		"queues[].plans": map[string]any{"free": map[string]any{"weight": 7}}, "queues[].tenants": map[string]any{"a": "free"},
		"queues[].sources": []any{map[string]any{"stream": "S", "subject": "s"}}, "queues[].schedules": []any{map[string]any{"name": "s", "every": "7s"}},
		"capsules": []any{map[string]any{"name": "c", "queues": []any{"a", "b"}}}, "capsules[].name": "c", "capsules[].queues": []any{"a", "b"}, "capsules[].order": "turns", "capsules[].concurrency": 7, "capsules[].lease": "7s",
		"capsules[].consumer_priority": 7, "capsules[].single_active_consumer": true,
	}
}

func queueWith(key string, value any) map[string]any { return map[string]any{key: value} }

// withSetting copies a file's tree and sets what a path leads to, of lists in the last item. A nil value sets nothing.
func withSetting(tree map[string]any, path string, value any) map[string]any {
	tree = maps.Clone(tree)
	name, rest, deeper := strings.Cut(path, ".")
	switch list, isList := strings.CutSuffix(name, "[]"); {
	case value == nil:
	case !deeper:
		tree[name] = value
	case isList:
		items := slices.Clone(tree[list].([]any))
		items[len(items)-1] = withSetting(items[len(items)-1].(map[string]any), rest, value)
		tree[list] = items
	default:
		inner, _ := tree[name].(map[string]any)
		if inner == nil {
			inner = map[string]any{}
		}
		tree[name] = withSetting(inner, rest, value)
	}
	return tree
}

func parsed(t *testing.T, what string, tree map[string]any) *config.Config {
	t.Helper()
	text, err := yaml.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	cfg, _, err := config.Parse("fairlead.yaml", text, os.LookupEnv)
	if err != nil {
		t.Fatalf("%s: %v\n%s", what, err, text)
	}
	return cfg
}
