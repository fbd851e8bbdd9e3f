package config

import (
	"strings"
	"testing"
)

// at builds a file around one setting: section is the place, as in
// "queue: ttl: 15".
func at(t *testing.T, section, setting string) string {
	t.Helper()
	switch section {
	case "queue":
		return "nats: {url: nats://n:4222}\nqueues:\n- name: q\n  " + setting + "\ncapsules: [{name: c, queues: [q]}]\n"
	case "capsule":
		return "nats: {url: nats://n:4222}\nqueues: [{name: q}]\ncapsules:\n- name: c\n  queues: [q]\n  " + setting + "\n"
	case "nats":
		return "nats:\n  " + setting + "\nqueues: [{name: q}]\ncapsules: [{name: c, queues: [q]}]\n"
	case "root":
		return minimal + setting + "\n"
	}
	t.Fatalf("no section %q", section)
	return ""
}

// TestRules has a line for each rule: a setting and what is said of it, ""
// when it is right. In minimal files the setting stands on line 4 (queue,
// root), 6 (capsule) or 2 (nats).
func TestRules(t *testing.T) {
	for _, c := range []struct{ section, setting, want string }{
		// agent
		{"root", "listen: {admin_socket: false}", "4:24: listen.admin_socket: expected a path, not false: put the value in quotes if it really is a path"},
		{"root", "listen: {socket: 8080}", "4:18: listen.socket: expected a path, not the number 8080: put the value in quotes if it really is a path"},
		{"root", "agent: {id: a_b-1}", ""},
		{"root", `agent: {id: ""}`, ""},
		{"root", "agent: {id: a/b}", `4:13: agent.id: "a/b" is not an agent's id: write up to 253 of A-Z a-z 0-9 _ - .`},
		{"root", "agent: {id: 7}", ""},
		{"root", "agent: {id: [a]}", "4:13: agent.id: expected an agent's id, not a list"},
		{"root", `agent: {id: "a\0b"}`, "4:13: agent.id: the value has a control character or is not UTF-8"},
		{"root", "agent: {drain_timeout: 0s}", ""},
		{"root", "agent: {drain_timeout: 25h}", "4:24: agent.drain_timeout: the value is 25h, and must be from 0s to 24h"},
		{"root", "agent: {drain_timeout: .5}", "4:24: agent.drain_timeout: a duration needs a unit: write .5s for seconds"},
		{"root", "agent: {drain_timeout: 1e3}", "4:24: agent.drain_timeout: a duration needs a unit: write 1e3s for seconds"},
		{"root", "agent: {drain_timeout: -5s}", "4:24: agent.drain_timeout: the value is -5s, and must be from 0s to 24h"},
		{"root", "agent: {poll_interval: 1ms}", "4:24: agent.poll_interval: the value is 1ms, and must be from 10ms to 1m"},
		{"root", "agent: {poll_interval: }", "4:24: agent.poll_interval: this setting has no value: write a value, or remove the line"},
		{"root", "agent:", ""},
		{"root", "agent: no", `4:8: agent: expected a mapping, not the text "no"`},

		// nats
		{"nats", "url: tls://n:4222", ""},
		{"nats", "url: [nats://a:4222, nats://b]", ""},
		{"nats", `url: "nats://a:4222, nats://b:4222"`, ""},
		{"nats", "url: localhost:4222", "2:8: nats.url: expected a NATS address: write nats://HOST:4222"},
		{"nats", "url: http://n:4222", "2:8: nats.url: the scheme http:// is not one of nats://, tls://, ws://, wss://"},
		{"nats", "url: [nats://a:4222, 5]", "2:24: nats.url[1]: expected a NATS address: write nats://HOST:4222"},
		{"nats", "url: []", "2:8: nats.url: the list has no items: expected 1 or more NATS addresses"},
		{"nats", "url:", "2:7: nats.url: this setting has no value: write a value, or remove the line"},
		{"nats", `url: "${HOST:-}"`, "2:8: nats.url: expected a NATS address: write nats://HOST:4222"},
		{"nats", "url: ${HOST:-}", "2:8: nats.url: the variable is empty: write ${VAR:-default}, or put the variable in quotes to get an empty string"},
		{"nats", "url: [nats://a, ws://b]", "2:8: nats.url: the list mixes ws:// or wss:// with other schemes: use one kind"},
		{"nats", `url: "bad://user:secret@n"`, "2:8: nats.url: the scheme bad:// is not one of nats://, tls://, ws://, wss://"},
		{"nats", "prefix: fl", "2:3: nats: this section has no server: write `url: nats://HOST:4222`, or `embedded: {store_dir: ./data}` for a server inside the agent"},
		{"nats", "{embedded: {}, url: nats://n}", "2:14: nats.embedded: url and embedded are both set: remove the one that the agent should not use"},
		{"nats", "embedded: {store_dir: /d, listen: 127.0.0.1:4222, sync_interval: 10s}", ""},
		{"nats", "embedded: {sync_interval: always}", ""},
		{"nats", "embedded: {sync_interval: never}", `2:29: nats.embedded.sync_interval: expected a duration such as 250ms, 30s, 2m or 720h, not the text "never"`},
		{"nats", "embedded: {sync_interval: 0s}", "2:29: nats.embedded.sync_interval: the value is 0s, and must be from 1ms to 1h"},
		{"nats", `embedded: {store_dir: ""}`, "2:25: nats.embedded.store_dir: the value is empty: write a path"},
		{"nats", "embedded: {listen: 4222}", "2:22: nats.embedded.listen: the address is a port without a host: write 127.0.0.1:4222, or :4222 for all interfaces"},
		{"nats", "{embedded: {}, creds: /c}", "2:25: nats.creds: this setting is not needed for an embedded server: remove it"},
		{"nats", "{url: nats://n, prefix: FL}", `2:27: nats.prefix: "FL" is not a prefix: write a letter and up to 15 of a-z 0-9 _ -, in lower case`},
		{"nats", "{url: nats://n, prefix: a2345678901234567}", `2:27: nats.prefix: "a2345678901234567" is not a prefix: write a letter and up to 15 of a-z 0-9 _ -, in lower case`},
		{"nats", "{url: nats://n, user: u}", "2:25: nats.user: only one of user and password_file is set: set both or neither"},
		{"nats", "{url: nats://n, user: u, password_file: /p}", ""},
		{"nats", "{url: nats://n, creds: /c, nkey: /n}", "2:36: nats.nkey: creds and nkey are both set: use only one way to authenticate"},
		{"nats", "{url: nats://n, tls: {cert: /c}}", "2:24: nats.tls: only one of cert and key is set: set both or neither"},
		{"nats", "{url: nats://n, password: x}", "2:19: nats.password: unknown key: did you mean password_file?"},

		// listen
		{"root", "listen: {mode: 0660}", ""},
		{"root", `listen: {mode: "660"}`, `4:16: listen.mode: expected permission bits in octal such as "0660", not the text "660"`},
		{"root", `listen: {mode: "0060"}`, `4:16: listen.mode: the value is 0060, and must let the owner read and write, such as "0660"`},
		{"root", `listen: {mode: "0888"}`, `4:16: listen.mode: expected permission bits in octal such as "0660", not the text "0888"`},
		{"root", "listen: {socket: /" + strings.Repeat("x", 106) + ", admin_socket: /a}", ""},
		{"root", "listen: {socket: /" + strings.Repeat("x", 107) + ", admin_socket: /a}", "4:18: listen.socket: the path has 108 bytes, but the limit for a socket's path is 107: use a shorter folder"},
		{"root", "listen: {socket: /" + strings.Repeat("x", 98) + "/a}", "4:9: listen.admin_socket: the default path, admin.sock in the folder of listen.socket, cannot be used: the path has 110 bytes, but the limit for a socket's path is 107: use a shorter folder"},
		{"root", `listen: {socket: ""}`, "4:18: listen.socket: the value is empty: write a path"},
		{"root", `listen: {socket: "@fl"}`, "4:18: listen.socket: the value is an abstract socket, which has no owner and no file permissions: write a file path"},
		{"root", "listen: {socket: /run/}", "4:18: listen.socket: the path names a folder: add the name of the socket file"},
		{"root", "listen: {socket: /a/x, admin_socket: /a/./x}", "4:38: listen.admin_socket: socket and admin_socket are the same path: use different ones"},
		{"root", "listen: {socket: /a/admin.sock}", "4:18: listen.socket: this is the default path of admin_socket: set admin_socket too, or choose another path"},
		{"root", `listen: {probes_http: "", dashboard_http: ""}`, ""},
		{"root", `listen: {probes_http: ":70000"}`, `4:23: listen.probes_http: ":70000" has no port number from 0 to 65535`},
		{"root", "listen: {probes_http: localhost}", `4:23: listen.probes_http: "localhost" is not host:port: write 127.0.0.1:PORT, or :PORT for all interfaces`},
		{"root", `listen: {probes_http: ":1", dashboard_http: ":1"}`, "4:45: listen.dashboard_http: probes_http and dashboard_http are the same address: use different ones"},
		{"root", "listen: {allow_gids: [-1]}", "4:23: listen.allow_gids[0]: the value is -1, and must be from 0 to 4294967294"},
		{"root", "listen: {allow_uids: [0, 4294967295]}", "4:26: listen.allow_uids[1]: the value is 4294967295, and must be from 0 to 4294967294"},
		{"root", "listen: {allow_gids: [staff]}", `4:23: listen.allow_gids[0]: expected a whole number, not the text "staff"`},

		// coordination and the small sections
		{"root", "coordination: {bucket: a.b}", `4:24: coordination.bucket: "a.b" is not a bucket's name: write 1 to 64 of A-Z a-z 0-9 _ -`},
		{"root", "coordination: {stale_after: 2s}", "4:29: coordination.stale_after: stale_after is 2s, but must be at least twice heartbeat_interval (2s): write 4s or more"},
		{"root", "coordination: {heartbeat_interval: 6s, lease_ttl: 12s}", "4:36: coordination.heartbeat_interval: stale_after is 10s, but must be at least twice heartbeat_interval (6s): write 12s or more"},
		{"root", "coordination: {heartbeat_interval: 1s, lease_ttl: 1s}", "4:51: coordination.lease_ttl: lease_ttl is 1s, but must be at least twice heartbeat_interval (1s): write 2s or more"},
		{"root", "coordination: {lease_ttl: 31s}", "4:27: coordination.lease_ttl: the value is 31s, which is above the ack_wait of queue q (30s): lower this value, or raise ack_wait"},
		{"root", "log: {level: warning}", ""},
		{"root", "log: {format: xml}", `4:15: log.format: expected one of json, text, not the text "xml"`},
		{"root", "metrics: {top_keys: -1}", "4:21: metrics.top_keys: the value is -1, and must be from 0 to 1000"},
		{"root", "readiness: {broker: yes}", ""},
		{"root", `readiness: {broker: "true"}`, ""},
		{"root", "readiness: {broker: False}", ""},

		// queues: names and levels
		{"root", "concurrency: 5", "4:1: concurrency: unknown key: did you mean concurrency of a capsule?"},
		{"queue", "max_messages: 5", "4:3: queues[0].max_messages: unknown key: did you mean limits.max_messages?"},
		{"queue", "levels: 5", "4:3: queues[0].levels: unknown key: did you mean priority_levels?"},
		{"queue", "fairShare: true", "4:3: queues[0].fairShare: unknown key: did you mean fair_share?"},
		{"queue", "revision: -1", "4:13: queues[0].revision: the value is -1, and must be from 0 to 9007199254740992"},
		{"queue", "priority_levels: 1", ""},
		{"queue", "priority_levels: 100", ""},
		{"queue", "priority_levels: 0", "4:20: queues[0].priority_levels: the value is 0, and must be from 1 to 100"},
		{"queue", "priority_levels: 101", "4:20: queues[0].priority_levels: the value is 101, and must be from 1 to 100"},
		{"queue", "priority_levels: 99999999999999999999", "4:20: queues[0].priority_levels: the value is 99999999999999999999, and must be from 1 to 100"},
		{"queue", "priority_levels: 2.0", ""},
		{"queue", "priority_levels: 0.5", "4:20: queues[0].priority_levels: expected a number of levels, or a list of their names, not the number 0.5"},
		{"queue", "priority_levels: 03", "4:20: queues[0].priority_levels: expected a whole number without leading zeros, not 03"},
		{"queue", "priority_levels: []", "4:20: queues[0].priority_levels: the list has no items: expected 1 or more level names"},
		{"queue", "priority_levels: [a, b, a]", "4:27: queues[0].priority_levels[2]: a appears twice: names of levels must differ"},
		{"queue", `priority_levels: [a, "2"]`, "4:24: queues[0].priority_levels[1]: a level's name cannot be a number: add a letter"},
		{"queue", "priority_levels: [a, 2]", "4:24: queues[0].priority_levels[1]: a level's name cannot be a number: add a letter"},
		{"queue", "priority_levels: [a b]", `4:21: queues[0].priority_levels[0]: "a b" is not a level's name: write 1 to 48 of A-Z a-z 0-9 _ -`},
		{"queue", "default_priority: 1", "4:21: queues[0].default_priority: the value is 1, but the queue has no such level: write 0, or give the queue more priority_levels"},
		{"queue", "default_priority: low", `4:21: queues[0].default_priority: the queue has no level "low": write 0, or give the queue more priority_levels`},
		{"queue", "default_priority: true", `4:21: queues[0].default_priority: the queue has no level "true": write 0, or give the queue more priority_levels`},
		{"queue", "starvation_guard: -1", "4:21: queues[0].starvation_guard: the value is -1, and must be from 0 to 1000000"},

		// queues: fair share
		{"queue", "fair_share: true", ""},
		{"queue", "fair_share: {}", ""},
		{"queue", "fair_share: on", ""},
		{"queue", "fair_share: [a]", "4:15: queues[0].fair_share: expected a mapping, not a list"},
		{"queue", "fair_share: {weights: {a: 1000, b: 0.001, c: 0.500, d: .5, 5: 5.}}", ""},
		{"queue", "fair_share: {weights: {a: 0}}", "4:29: queues[0].fair_share.weights.a: the value is 0, and must be above 0 and at most 1000, with at most three decimals"},
		{"queue", "fair_share: {weights: {a: -1}}", "4:29: queues[0].fair_share.weights.a: the value is -1, and must be above 0 and at most 1000, with at most three decimals"},
		{"queue", "fair_share: {weights: {a: 1000.001}}", "4:29: queues[0].fair_share.weights.a: the value is 1000.001, and must be above 0 and at most 1000, with at most three decimals"},
		{"queue", "fair_share: {weights: {a: 0.0005}}", "4:29: queues[0].fair_share.weights.a: the value is 0.0005, and must be above 0 and at most 1000, with at most three decimals"},
		{"queue", "fair_share: {weights: {a: .nan}}", "4:29: queues[0].fair_share.weights.a: expected a weight such as 3 or 0.5, not the number .nan"},
		{"queue", "fair_share: {weights: {a: 1e-9}}", "4:29: queues[0].fair_share.weights.a: the value is 1e-9, and must be above 0 and at most 1000, with at most three decimals"},
		{"queue", "fair_share: {weights: {a: abc}}", `4:29: queues[0].fair_share.weights.a: expected a weight such as 3 or 0.5, not the text "abc"`},
		{"queue", `fair_share: {weights: {a: "3"}}`, ""},
		{"queue", "fair_share: {weights: {" + strings.Repeat("k", 128) + ": 1}}", ""},
		{"queue", "fair_share: {weights: {" + strings.Repeat("k", 129) + ": 1}}", "4:26: queues[0].fair_share.weights.\"" + strings.Repeat("k", 60) + "…\": a tenant's key is limited to 128 bytes, but this key has 129. Any byte outside [A-Za-z0-9_-] counts three times"},
		{"queue", "fair_share: {weights: {" + strings.Repeat("é", 21) + ": 1}}", ""},
		{"queue", "fair_share: {weights: {" + strings.Repeat("é", 22) + ": 1}}", "4:26: queues[0].fair_share.weights.\"" + strings.Repeat("é", 22) + "\": a tenant's key is limited to 128 bytes, but this key has 132. Any byte outside [A-Za-z0-9_-] counts three times"},
		{"queue", "fair_share: {key_from: {header: X-T}}", ""},
		{"queue", "fair_share: {key_from: {json: a.b}}", ""},
		{"queue", "fair_share: {key_from: {header: Fairlead-Header-X-T}}", "4:35: queues[0].fair_share.key_from.header: the name has the prefix Fairlead-Header-: remove the prefix"},
		{"queue", "fair_share: {key_from: {header: nats-msg-id}}", "4:35: queues[0].fair_share.key_from.header: the value is not a valid name for an application header: write another name, such as X-Tenant"},
		{"queue", "fair_share: {key_from: {header: Content-Type}}", "4:35: queues[0].fair_share.key_from.header: the value is not a valid name for an application header: write another name, such as X-Tenant"},
		{"queue", "fair_share: {key_from: {header: a b}}", `4:35: queues[0].fair_share.key_from.header: "a b" is not a header's name: write a name such as X-Tenant`},
		{"queue", "fair_share: {key_from: {}}", "4:26: queues[0].fair_share.key_from: this setting is empty: write {header: X-Tenant} or {json: tenant.id}"},
		{"queue", "fair_share: {key_from: {header: X-T, json: a}}", "4:46: queues[0].fair_share.key_from.json: header and json are both set: keep one"},
		{"queue", "fair_share: {key_from: {json: a..b}}", `4:33: queues[0].fair_share.key_from.json: "a..b" is not a path of names: write names with dots between, such as tenant.id`},

		// queues: limits
		{"queue", "limits: {max_bytes: 1024}", ""},
		{"queue", "limits: {max_bytes: 1.5GiB}", ""},
		{"queue", "limits: {max_bytes: -1}", "4:23: queues[0].limits.max_bytes: the value is -1, and must be from 0 to 1048576GiB"},
		{"queue", "limits: {max_bytes: 9223372036854775807GiB}", "4:23: queues[0].limits.max_bytes: the value is 9223372036854775807GiB, and must be from 0 to 1048576GiB"},
		{"queue", "limits: {max_payload: 64MiB}", ""},
		{"queue", "limits: {max_payload: 65MiB}", "4:25: queues[0].limits.max_payload: the value is 65MiB, and must be from 0 to 64MiB"},
		{"queue", "limits: {max_payload: 2KiB, max_bytes: 1KiB}", "4:25: queues[0].limits.max_payload: the value is 2KiB, but a job that large would not fit into max_bytes (1KiB)"},
		{"queue", "limits: {overflow: ring}", "4:22: queues[0].limits.overflow: the value is \"ring\", but the queue has no size limit: set max_messages, max_bytes or max_messages_per_key"},
		{"queue", "limits: {max_messages: 5, overflow: ring}", ""},
		{"queue", "limits: {max_bytes: 5, overflow: ring}", ""},
		{"queue", "limits: {max_messages_per_key: 5, overflow: ring}\n  fair_share: true", ""},
		{"queue", "limits: {max_messages: 5, overflow: ring}\n  single_active_consumer: true", "4:39: queues[0].limits.overflow: the value is \"ring\", which cannot be combined with single_active_consumer: write \"reject\", or remove single_active_consumer"},
		{"queue", "limits: {max_messages: 5, overflow: ring}\n  ordered_keys: true", "4:39: queues[0].limits.overflow: the value is \"ring\", which cannot be combined with ordered_keys: write \"reject\", or remove ordered_keys"},
		{"queue", "limits: {max_messages: 5, overflow: ring}\n  concurrency_per_key: 2", "4:39: queues[0].limits.overflow: the value is \"ring\", which cannot be combined with concurrency_per_key: write \"reject\", or remove concurrency_per_key"},
		{"queue", "limits: {overflow: block}", `4:22: queues[0].limits.overflow: expected one of reject, ring, none, not the text "block"`},
		{"queue", "limits: {in_flight: -1}", "4:23: queues[0].limits.in_flight: the value is -1, and must be from 0 to 1000000"},
		{"queue", "limits: {max_messages: 1_000}", ""},
		{"queue", "limits: {max_messages: 9007199254740993}", "4:26: queues[0].limits.max_messages: the value is 9007199254740993, and must be from 0 to 9007199254740992"},

		// queues: plans
		{"queue", "plans: {a b: {}}", "4:11: queues[0].plans.\"a b\": \"a b\" is not a plan's name: write 1 to 48 of A-Z a-z 0-9 _ -"},
		{"queue", "plans: {free: 2}", "4:17: queues[0].plans.free: expected a mapping, not the number 2"},
		{"queue", "plans: {free: {in_fligth: 2}}", "4:18: queues[0].plans.free.in_fligth: unknown key: did you mean in_flight?"},
		{"queue", "plans: {free: {in_flight: 1000001}}", "4:29: queues[0].plans.free.in_flight: the value is 1000001, and must be from 0 to 1000000"},
		{"queue", "plans: {free: {}}\n  tenants: {acme: premium}", "5:19: queues[0].tenants.acme: there is no plan premium: use one of the names under plans"},
		{"queue", "limits: {overflow: none}", ""},
		{"queue", "limits: {max_messages: 5, overflow: none}", "4:39: queues[0].limits.overflow: the value is \"none\", but the queue has limits: write \"reject\" or \"ring\", or remove the limits"},
		{"queue", "limits: {rate: 100}", "4:18: queues[0].limits.rate: expected a rate such as 100/s, 600/m or 1000/h, not the number 100"},
		{"queue", "limits: {rate: 100/y}", "4:18: queues[0].limits.rate: months and years vary in length: write days, such as 30d or 365d"},
		{"queue", "limits: {rate: 0/s}", "4:18: queues[0].limits.rate: the value is 0/s, and must be from 1 to 1000000 in a second, a minute, an hour or a day"},
		{"queue", "plans: {free: {burst: 2}}", "4:25: queues[0].plans.free.burst: this setting needs a rate: set rate to a value such as 100/m"},
		{"queue", "plans: {free: {rate: x, burst: 0}}", "4:24: queues[0].plans.free.rate: expected a rate such as 100/s, 600/m or 1000/h, not the text \"x\"\n4:34: queues[0].plans.free.burst: the value is 0, and must be from 1 to 1000000"},
		{"queue", "tenants: {acme: default}", "4:19: queues[0].tenants.acme: there is no plan default: use one of the names under plans"},
		{"queue", "plans: {free: 2}\n  tenants: {acme: free}", "4:17: queues[0].plans.free: expected a mapping, not the number 2"},

		// queues: retry, dead letters, times
		{"queue", "retry: {max_attempts: 0}", ""},
		{"queue", "retry: {max_attempts: -1}", "4:25: queues[0].retry.max_attempts: the value is -1, and must be from 0 to 1000000"},
		{"queue", "retry: {backoff: []}", "4:20: queues[0].retry.backoff: the list has no items: expected 1 or more durations such as 5s"},
		{"queue", "retry: {backoff: [5s, 10]}", "4:25: queues[0].retry.backoff[1]: a duration needs a unit: write 10s for seconds"},
		{"queue", "retry: {backoff: 5s}", ""},
		{"queue", "retry: {jitter: 0}", ""},
		{"queue", "retry: {jitter: 1}", ""},
		{"queue", "retry: {jitter: 1.01}", "4:19: queues[0].retry.jitter: the value is 1.01, and must be from 0 to 1"},
		{"queue", "retry: {jitter: .nan}", "4:19: queues[0].retry.jitter: expected a number, not the number .nan"},
		{"queue", "retry: {jitter: true}", "4:19: queues[0].retry.jitter: expected a number, not true"},
		{"queue", "retry: {jitter: 15%}", ""},
		{"queue", "dead_letters: {retry_priority: 1}", "4:34: queues[0].dead_letters.retry_priority: the value is 1, but the queue has no such level: write 0, or give the queue more priority_levels"},
		{"queue", "dead_letters: false", ""},
		{"queue", "ttl: 15", "4:8: queues[0].ttl: a duration needs a unit: write 15s for seconds"},
		{"queue", "ttl: 1.5h", ""},
		{"queue", "ttl: 2d", ""},
		{"queue", "ttl: 5 s", ""},
		{"queue", "ttl: 99999999999999h", "4:8: queues[0].ttl: the value is 99999999999999h, and must be from 0s to 87600h"},
		{"queue", "ack_wait: 0s", "4:13: queues[0].ack_wait: the value is 0s, and must be from 100ms to 1h"},
		{"queue", "ack_wait: 5s", ""},
		{"queue", "unknown_kind_grace: 0s", ""},
		{"queue", "unknown_kind_grace: 8761h", "4:23: queues[0].unknown_kind_grace: the value is 8761h, and must be from 0s to 8760h"},
		{"queue", "unknown_kind_grace: 15", "4:23: queues[0].unknown_kind_grace: a duration needs a unit: write 15s for seconds"},
		{"queue", "dedup_window: 0s", "4:17: queues[0].dedup_window: the value is 0s, and must be from 100ms to 168h"},

		// queues: the rest
		{"queue", "compress: {}", ""},
		{"queue", "compress: {algorithm: zstd}", `4:25: queues[0].compress.algorithm: expected one of gzip, not the text "zstd"`},
		{"queue", "compress: gzip", ""},
		{"queue", "concurrency_per_key: 1001", "4:24: queues[0].concurrency_per_key: the value is 1001, and must be from 0 to 1000"},
		{"queue", "sources: [{stream: S}]", "4:13: queues[0].sources[0].subject: this setting is missing: write `subject: \"events.>\"`"},
		{"queue", "sources: [{stream: a.b, subject: a.b}]", `4:22: queues[0].sources[0].stream: "a.b" is not a stream's name: write it without spaces, dots, wildcards and slashes`},
		{"queue", "sources: [{stream: S, subject: a..b}]", "4:34: queues[0].sources[0].subject: the subject has an empty token: remove the extra dot"},
		{"queue", "sources: [{stream: S, subject: a.>.b}]", `4:34: queues[0].sources[0].subject: the wildcard ">" is not at the end of the subject: use ">" only as the last token`},
		{"queue", "sources: [{stream: S, subject: a.b*}]", `4:34: queues[0].sources[0].subject: the subject mixes a wildcard with other characters: "*" or ">" must be a whole token`},
		{"queue", `sources: [{stream: S, subject: "a.*", key: "{{wildcard(2)}}"}]`, `4:46: queues[0].sources[0].key: {{wildcard(2)}} refers to a wildcard that does not exist: the number of * wildcards in the subject "a.*" is 1`},
		{"queue", `sources: [{stream: S, subject: "a.*", key: "{{wildcard(0)}}"}]`, `4:46: queues[0].sources[0].key: {{wildcard(0)}} refers to a wildcard that does not exist: the number of * wildcards in the subject "a.*" is 1`},
		{"queue", `sources: [{stream: S, subject: "a.>", key: "{{wildcard(1)}}"}]`, `4:46: queues[0].sources[0].key: {{wildcard(1)}} refers to a wildcard that does not exist: the number of * wildcards in the subject "a.>" is 0`},
		{"queue", `sources: [{stream: S, subject: "a.*.*.>", key: "{{ wildcard( 2 ) }}"}]`, ""},
		{"queue", `sources: [{stream: S, subject: "a.*", key: "t-{{wildcard(1)}}"}]`, "4:46: queues[0].sources[0].key: the key mixes {{wildcard(1)}} with other text: a template must be the whole key, such as {{wildcard(1)}}"},
		{"queue", `sources: [{stream: S, subject: "a.*", key: "{{wildcard(1)"}]`, "4:46: queues[0].sources[0].key: the key mixes {{ with other text: a template must be the whole key, such as {{wildcard(1)}}"},
		{"queue", "sources: [{stream: S, subject: a.b}, {stream: T, subject: a.b}]", ""},
		{"queue", "sources: [{stream: S, subject: a.b}, {stream: S, subject: a.c}, {stream: S, subject: a.*.c}]", ""},
		{"queue", "sources: [{stream: S, subject: a.b}, {stream: S, subject: a.b}]", "4:61: queues[0].sources[1].subject: this value is the same as in sources[0]: remove one of the two"},
		{"queue", `sources: [{stream: S, subject: "a.*", key: "{{split(1)}}"}]`, "4:46: queues[0].sources[0].key: the key has an unknown template: write {{wildcard(1)}}"},
		{"queue", `sources: [{stream: S, subject: a.b, key: "` + strings.Repeat(".", 43) + `"}]`, "4:44: queues[0].sources[0].key: a tenant's key is limited to 128 bytes, but this key has 129. Any byte outside [A-Za-z0-9_-] counts three times"},
		{"queue", "sources: [{stream: S, subject: a.b, priority: 1}]", "4:49: queues[0].sources[0].priority: the value is 1, but the queue has no such level: write 0, or give the queue more priority_levels"},

		// schedules
		{"queue", "schedules: [{name: s, cron: 0 3 * * *, timezone: Europe/Berlin}, {name: t, every: 10m, key: acme, data: x}]", ""},
		{"queue", "schedules: [{cron: 0 3 * * *}]", "4:15: queues[0].schedules[0].name: this setting is missing: write `name: nightly`"},
		{"queue", "schedules: [{name: s}]", "4:15: queues[0].schedules[0]: the schedule does not say when to run: write `cron: \"0 3 * * *\"` or `every: 10m`"},
		{"queue", "schedules: [{name: s, cron: 0 3 * * *, every: 10m}]", "4:49: queues[0].schedules[0].every: \"cron\" and \"every\" are both set: remove one of the two"},
		{"queue", "schedules: [{name: s, cron: 0 3 * *}]", "4:31: queues[0].schedules[0].cron: the value is not a cron expression such as 0 3 * * *: expected exactly 5 fields, found 4: [0 3 * *]"},
		{"queue", "schedules: [{name: s, cron: 0 25 * * *}]", `4:31: queues[0].schedules[0].cron: the value is not a cron expression such as 0 3 * * *: beginning of range (25) above maximum (23): "25"`},
		{"queue", "schedules: [{name: s, cron: 0 0 30 2 *}]", `4:31: queues[0].schedules[0].cron: the value is not a cron expression such as 0 3 * * *: day of month "30" never occurs in month "2"`},
		{"queue", "schedules: [{name: s, cron: \"@every 5m\"}]", "4:31: queues[0].schedules[0].cron: the value is an interval: write `every: 10m` instead of cron"},
		{"queue", "schedules: [{name: s, cron: \"@triggered\"}]", "4:31: queues[0].schedules[0].cron: the value is not a cron expression such as 0 3 * * *: @triggered does not name fixed times"},
		{"queue", "schedules: [{name: s, cron: TZ=UTC 0 3 * * *}]", "4:31: queues[0].schedules[0].cron: the value is not a cron expression such as 0 3 * * *: expected exactly 5 fields, found 6: [TZ=UTC 0 3 * * *]"},
		{"queue", "schedules: [{name: s, every: 10m, data: abc}]\n  limits: {max_payload: 2}", "4:43: queues[0].schedules[0].data: the payload has 3 bytes, but limits.max_payload allows only 2: shorten the payload, or raise that limit"},
		{"queue", "schedules: [{name: s, cron: 0 3 * * *, timezone: Berlin}]", "4:52: queues[0].schedules[0].timezone: the value is not a time zone: write a name such as Europe/Berlin, or UTC"},
		{"queue", "schedules: [{name: s, cron: 0 3 * * *, timezone: Local}]", "4:52: queues[0].schedules[0].timezone: the value is not a time zone: write a name such as Europe/Berlin, or UTC"},
		{"queue", "schedules: [{name: s, every: 10m, timezone: UTC}]", "4:47: queues[0].schedules[0].timezone: a time zone applies only to \"cron\", not to \"every\": remove the time zone"},
		{"queue", "schedules: [{name: s, every: 10}]", "4:32: queues[0].schedules[0].every: a duration needs a unit: write 10s for seconds"},
		{"queue", "schedules: [{name: s, every: 500ms}]", "4:32: queues[0].schedules[0].every: the value is 500ms, and must be from 1s to 8760h"},
		{"queue", "schedules: [{name: s, every: 10m, data: {a: 1}}]", "4:43: queues[0].schedules[0].data: expected text, not a mapping: put it in quotes"},
		{"queue", "schedules: [{name: s, every: 10m}, {name: s, every: 5m}]", "4:45: queues[0].schedules[1].name: s appears twice, first on line 4: names must differ"},
		{"queue", "dedup_window: 30s\n  schedules: [{name: s, every: 10m}]", "4:17: queues[0].dedup_window: the value is 30s, but schedules need 1m or more. Otherwise, a scheduled job can be published twice when the leader changes"},
		{"queue", "storage: {replicas: 3}", ""},
		{"queue", "storage: {replicas: 2}", "4:23: queues[0].storage.replicas: expected one of 1, 3, 5, not the number 2"},
		{"queue", "storage: {type: disk}", `4:19: queues[0].storage.type: expected one of file, memory, not the text "disk"`},
		{"queue", "storage: {type: !Ref file}", "4:19: queues[0].storage.type: the tag !Ref has no meaning here: remove it"},

		// capsules
		{"capsule", "concurrency: 0", "6:16: capsules[0].concurrency: the value is 0, and must be from 1 to 100000"},
		{"capsule", `concurrency: "5"`, ""},
		{"capsule", "lease: 60", "6:10: capsules[0].lease: a duration needs a unit: write 60s for seconds"},
		{"capsule", "failing_after: 0", ""},
		{"capsule", "failing_after: -1", "6:18: capsules[0].failing_after: the value is -1, and must be from 0 to 1000000"},
		{"capsule", "failing_after: 1000001", "6:18: capsules[0].failing_after: the value is 1000001, and must be from 0 to 1000000"},
		{"capsule", "consumer_priority: -1000000", ""},
		{"capsule", "consumer_priority: 1000001", "6:22: capsules[0].consumer_priority: the value is 1000001, and must be from -1000000 to 1000000"},
		{"capsule", "concurrency: ~", "6:16: capsules[0].concurrency: this setting has no value: write a value, or remove the line"},
		{"capsule", "name: d", "6:3: capsules[0].name: this key appears twice, first on line 4: remove one of the two"},
	} {
		if got := strings.Join(problems(t, at(t, c.section, c.setting)), "\n"); got != c.want {
			t.Errorf("%s %s:\n got %s\nwant %s", c.section, c.setting, got, c.want)
		}
	}
}

// Rules that take more than one line to break.
func TestRulesBetweenSections(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"no queues": {"nats: {url: nats://n}\nqueues: []\n", []string{
			"2:9: queues: the list has no items: expected 1 or more queues",
		}},
		"nothing that is needed": {"log: {level: info}\n", []string{
			"1:1: nats: this setting is missing: write `nats: {url: nats://HOST:4222}`, or `nats: {embedded: {store_dir: ./data}}` for a server inside the agent",
			"1:1: queues: this setting is missing: write at least one queue, such as `queues: [{name: orders}]`",
		}},
		"names": {"nats: {url: nats://n}\nqueues:\n- name: a.b\n- priority_levels: 2\n- name: a\n- name: a\n- name: " + strings.Repeat("x", 49) + "\n", []string{
			`3:9: queues[0].name: "a.b" is not a name: write 1 to 48 of A-Z a-z 0-9 _ -`,
			"4:3: queues[1].name: this setting is missing: write `name: orders`",
			"6:9: queues[3].name: a appears twice, first on line 5: names must differ",
			`7:9: queues[4].name: "` + strings.Repeat("x", 49) + `" is not a name: write 1 to 48 of A-Z a-z 0-9 _ -`,
		}},
		"capsules": {"nats: {url: nats://n}\nqueues: [{name: orders}]\ncapsules:\n- name: a\n- {name: a, queues: []}\n- {name: b, queues: [orders, orders, zzz]}\n", []string{
			"4:3: capsules[0].queues: this setting is missing: write the queues to work through, such as `queues: [orders]`",
			"5:10: capsules[1].name: a appears twice, first on line 4: names must differ",
			"5:21: capsules[1].queues: the list has no items: expected 1 or more queue names",
			"6:30: capsules[2].queues[1]: orders appears twice: only its first position counts",
			"6:38: capsules[2].queues[2]: there is no queue zzz: write one of orders",
		}},
		"a capsule with the name of a queue that none names": {"nats: {url: nats://n}\nqueues: [{name: a}, {name: b}]\ncapsules:\n- {name: b, queues: [a]}\n", []string{
			"4:21: capsules[0].queues: queue b is in no capsule. Fairlead would create a capsule with the queue's name, but this capsule already has that name. Add b to this capsule or to another capsule",
		}},
		"the same without its queues": {"nats: {url: nats://n}\nqueues: [{name: a}]\ncapsules:\n- {name: a}\n", []string{
			"4:3: capsules[0].queues: this setting is missing: write the queues to work through, such as `queues: [orders]`",
		}},
		"default level above the levels": {"nats: {url: nats://n}\nqueues: [{name: q, priority_levels: 3, default_priority: 3}]\n", []string{
			"2:58: queues[0].default_priority: the value is 3, but the queue has no such level: write 0 to 2",
		}},
		"order and a cap": {"nats: {url: nats://n}\nqueues: [{name: q, ordered_keys: true, concurrency_per_key: 2}]\n", []string{
			"2:61: queues[0].concurrency_per_key: the value is 2, but ordered_keys runs only one job of a tenant at a time: remove one of the two settings",
		}},
		"replicas of an embedded server": {"nats: {embedded: {}}\nqueues: [{name: q, storage: {replicas: 3}}]\n", []string{
			"2:40: queues[0].storage.replicas: the value is 3, but the embedded server is a single server: write 1, or use nats.url",
		}},
		"a mistake is told once": {"nats: {url: nats://n}\nqueues: [{name: q, priority_levels: x, default_priority: 2}]\n", []string{
			`2:37: queues[0].priority_levels: expected a number of levels, or a list of their names, not the text "x"`,
		}},
		"not a mapping": {"- a\n", []string{"1:1: expected a mapping, not a list"}},
	} {
		t.Run(name, func(t *testing.T) { diff(t, problems(t, c.text), c.want) })
	}
}
