package config

import (
	"io/fs"
	"net/url"
	"strings"
	"time"
)

// Config is the complete, validated configuration of one agent, with defaults filled in. Several goroutines may read it
// concurrently as long as none modifies it.
type Config struct {
	// The agent's identity and shutdown.
	Agent Agent `yaml:"agent"`
	// The NATS server that stores the jobs. Set either `url` or `embedded`.
	NATS NATS `yaml:"nats" required:"'nats: {url: nats://HOST:4222}', or 'nats: {embedded: {store_dir: ./data}}' for a server inside the agent"`
	// The agent's sockets and addresses.
	Listen Listen `yaml:"listen"`
	// Who may open the dashboard. A reverse proxy can sign users in.
	Dashboard Dashboard `yaml:"dashboard"`
	// Agents find each other through a NATS bucket. Agents that share a bucket need the same `coordination` settings, except `lead`.
	Coordination Coordination `yaml:"coordination"`
	// The agent's log.
	Log Log `yaml:"log"`
	// The agent's metrics.
	Metrics Metrics `yaml:"metrics"`
	// The readiness probe.
	Readiness Readiness `yaml:"readiness"`
	// The stream that stores events. Absent: it is created with the defaults when it is first needed, and an existing stream keeps its limits.
	Events *Events `yaml:"events"`
	// Turns the rows of the table `outbox` in the app's PostgreSQL database into jobs. Absent: the agent uses no database.
	Outbox *Outbox `yaml:"outbox"`
	// The queues that this agent serves or publishes to. A queue without settings of its own can be just its name.
	Queues []Queue `yaml:"queues" items:"1 1000 queues" required:"at least one queue, such as 'queues: [{name: orders}]'"`
	// A capsule is a list of queues that apps pull from. If no capsule lists a queue, that queue gets a default capsule with the same name.
	Capsules []Capsule `yaml:"capsules" items:"0 1000 capsules"`

	sized map[sizedStream]int64 // the divisor of storage.size for each stream that gets its size from it
}

// Agent holds the settings of the agent process itself.
type Agent struct {
	// The id must be unique among running agents. In a pod, use ${POD_NAME}. Dots become underscores, and an id longer than 128 characters is shortened. Default: the host's name and a random suffix.
	ID string `yaml:"id" as:"agent"` // if absent, Parse leaves it empty and Load generates it
	// MadeUp is true if Load generated the ID because the file sets none.
	MadeUp bool
	// How long a stopping agent waits for jobs to finish. Unfinished jobs then return to the queue, and with 0s they do so at once. With an embedded server, they keep running in their workers instead. If you do not set this, an agent with an embedded server may stop waiting after 5s.
	DrainTimeout time.Duration `yaml:"drain_timeout" default:"30s" range:"0s 24h"`
	// DrainTimeoutSet is true if the file sets drain_timeout, even to its default.
	DrainTimeoutSet bool `json:"-"`
	// How often the agent polls an empty queue. The leader notifies agents of new jobs, so polling matters only if a notification is lost.
	PollInterval time.Duration `yaml:"poll_interval" default:"250ms" range:"10ms 1m"`
}

// NATS holds the settings for the NATS server that stores the jobs. Exactly one of URLs and Embedded is set, and at
// most one authentication method.
type NATS struct {
	// A server's address, or a list of the servers of one cluster. The scheme is nats://, tls://, ws:// or wss://.
	URLs URLs `yaml:"url" as:"server" items:"1 100 NATS addresses"`
	// Runs a JetStream server inside the agent. Use it only on a single host, because the data is not replicated.
	Embedded *Embedded `yaml:"embedded"`
	// The prefix of all NATS subjects. Stream names use the prefix in upper case. Environments that share a NATS account need different prefixes.
	Prefix string `yaml:"prefix" as:"prefix" default:"fl"`
	// The JetStream domain that stores the queues, for agents behind a leaf node. Absent: the domain of the server at url.
	Domain string `yaml:"domain" as:"domain"`
	// Accepts a server that confirms writes before they are on disk. With such a server, a power cut can lose confirmed jobs. Absent: true only if FAIRLEAD_ALLOW_UNSYNCED is 1.
	AllowUnsynced bool `yaml:"allow_unsynced"`
	// Path of a credentials file, or env:NAME to read its content from an environment variable.
	Creds string `yaml:"creds" as:"path" secret:"true"`
	// Path of an NKey seed file, or env:NAME.
	NKey string `yaml:"nkey" as:"path" secret:"true"`
	// The user's name. Also set `password_file`.
	User string `yaml:"user" as:"user"`
	// Path of a file that holds the user's password, or env:NAME.
	PasswordFile string `yaml:"password_file" as:"path" secret:"true"`
	// Path of a file that holds a token, or env:NAME.
	TokenFile string `yaml:"token_file" as:"path" secret:"true"`
	// PEM files for TLS. Each is a path, or env:NAME.
	TLS *TLS `yaml:"tls"` // if nil, the URL's scheme decides, with the system's root certificates
}

// Embedded configures a JetStream server that runs inside the agent.
type Embedded struct {
	// Folder of the server's files. A relative path starts at the folder of the configuration file. In a container, put it on a volume.
	StoreDir string `yaml:"store_dir" as:"folder" default:"./data"`
	// The address at which other NATS clients can connect. Absent: only the agent itself reaches the server.
	Listen string `yaml:"listen" as:"address"`
	// With `always`, each write is synced to disk before it is confirmed. With a duration, the server syncs at that interval. A power cut can then lose the jobs that were published since the last sync.
	SyncInterval time.Duration `yaml:"sync_interval" as:"sync" default:"always" range:"1ms 1h"`

	// Overcommit lets the sizes of streams in memory add up to more than the machine has. [LoadDev] sets it, because the sizes in a
	// production file are meant for other servers.
	Overcommit bool `json:"-"`
}

// URLs lists the server addresses of one NATS cluster.
type URLs []string

// String returns the addresses separated by commas, with credentials redacted. It also hides user names, because a user
// name without a password is a token.
func (l URLs) String() string {
	shown := make([]string, len(l))
	for i, s := range l {
		shown[i] = "an address that cannot be read"
		if u, err := url.Parse(s); err == nil && !hasStrayAt(u) {
			u.RawQuery, u.Fragment = "", ""
			if u.User != nil {
				u.User = url.User("xxxxx")
			}
			shown[i] = u.String()
		}
	}
	return strings.Join(shown, ", ")
}

// hasStrayAt reports whether a URL has an @ after its host. That happens if a password contains /, ? or #.
func hasStrayAt(u *url.URL) bool { return strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") }

// SyncAlways is the value of Embedded.SyncInterval that syncs every write to disk before it is acknowledged.
const SyncAlways time.Duration = -1

// TLS holds the paths of the PEM files for a TLS connection. All of them are optional.
type TLS struct {
	// Certificates of the authorities to trust.
	CA string `yaml:"ca" as:"path" secret:"true"`
	// The client's certificate. Also set `key`.
	Cert string `yaml:"cert" as:"path" secret:"true"`
	// The client's private key. Also set `cert`.
	Key string `yaml:"key" as:"path" secret:"true"`
	// Starts TLS before the server's greeting, for servers with handshake_first.
	HandshakeFirst bool `yaml:"handshake_first" default:"false"`
}

// The default addresses of the probes and the dashboard.
const (
	DefaultProbesHTTP    = "127.0.0.1:9464"
	DefaultDashboardHTTP = "127.0.0.1:9465"
)

// Listen configures the agent's sockets and HTTP addresses, and who may use them.
type Listen struct {
	// The socket for apps. Its path can have up to 107 bytes.
	Socket string `yaml:"socket" as:"socket" default:"/run/fairlead/agent.sock"`
	// The file mode of the app socket.
	Mode fs.FileMode `yaml:"mode" default:"\"0660\""`
	// The socket for operators. Its mode is always 0600. Default: admin.sock beside the app socket.
	AdminSocket string `yaml:"admin_socket" as:"socket"`
	// The address of /livez, /readyz and /metrics. In a pod, use :9464. An empty string turns it off.
	ProbesHTTP string `yaml:"probes_http" as:"address" default:"127.0.0.1:9464"`
	// The address of the dashboard. An empty string turns it off.
	DashboardHTTP string `yaml:"dashboard_http" as:"address" default:"127.0.0.1:9465"`
	// Users who may connect to the app socket. If this list and `allow_gids` are empty, only the file mode controls access.
	AllowUIDs []uint32 `yaml:"allow_uids" items:"0 1000 numbers" range:"0 4294967294"`
	// Primary groups whose members may connect to the app socket.
	AllowGIDs []uint32 `yaml:"allow_gids" items:"0 1000 numbers" range:"0 4294967294"`
	// Users who may publish. If this list and `publish_gids` are empty, everyone who can connect may publish.
	PublishUIDs []uint32 `yaml:"publish_uids" items:"0 1000 numbers" range:"0 4294967294"`
	// Primary groups whose members may publish.
	PublishGIDs []uint32 `yaml:"publish_gids" items:"0 1000 numbers" range:"0 4294967294"`
}

// Coordination configures the heartbeats and leases through which agents cooperate. All agents that share a bucket
// should use the same values, except for Lead.
type Coordination struct {
	// The KV bucket for heartbeats, leases, pauses and weights. Default: fairlead, or fairlead-PREFIX if nats.prefix is not fl.
	Bucket string `yaml:"bucket" as:"bucket"`
	// Time between the agent's heartbeats.
	HeartbeatInterval time.Duration `yaml:"heartbeat_interval" default:"2s" range:"100ms 1m"`
	// If an agent sends no heartbeat for this long, it counts as down. Must be at least twice heartbeat_interval.
	StaleAfter time.Duration `yaml:"stale_after" default:"10s" range:"200ms 10m"`
	// With `single_active_consumer`, another worker takes over if the active worker's agent is silent for this long. Must be at least twice heartbeat_interval. Default: 10s; 15s when a queue has 3 or 5 replicas.
	LeaseTTL time.Duration `yaml:"lease_ttl" default:"10s" range:"1s 5m"`
	// Whether this agent may become a queue's leader. With `false`, the agent needs fewer NATS permissions, but another agent must be the leader.
	Lead bool `yaml:"lead" default:"true"`
	// Size limit of the bucket. Absent: no limit, unless the NATS account requires one.
	MaxBytes int64 `yaml:"max_bytes" as:"size" range:"1MiB 1048576GiB"`

	Replicas int // not a setting: the highest replica count that any queue sets
	// LeaseTTLSet is true if the file sets lease_ttl, even to its default.
	LeaseTTLSet bool `json:"-"`
}

// replicatedLeaseTTL is the default of lease_ttl if a queue is replicated. It outlasts the election of a stream's leader.
const replicatedLeaseTTL = 15 * time.Second

// LeaseTTLWith returns the lease_ttl in force if the most replicated queue has the given number of replicas.
func (c Coordination) LeaseTTLWith(replicas int) time.Duration {
	if c.LeaseTTLSet || replicas <= 1 {
		return c.LeaseTTL
	}
	return replicatedLeaseTTL
}

// Log configures the agent's logging.
type Log struct {
	// The agent logs lines of this level and above.
	Level string `yaml:"level" oneof:"trace debug info warn error" default:"info"`
	// The format of log lines.
	Format string `yaml:"format" oneof:"json text" default:"json"`
}

// Metrics configures the agent's metrics.
type Metrics struct {
	// How many of each queue's largest tenants get their own metrics.
	TopKeys int `yaml:"top_keys" default:"0" range:"0 1000"`
}

// Readiness configures when the agent's readiness probe succeeds.
type Readiness struct {
	// Whether the agent is ready only while NATS is connected.
	Broker bool `yaml:"broker" default:"true"`
}

// Capsule is a named list of queues that workers pull jobs from.
type Capsule struct {
	// The name that workers use to pull from the capsule.
	Name string `yaml:"name" as:"name" required:"'name: primary'"`
	// The queues that the capsule serves.
	Queues []string `yaml:"queues" as:"name" items:"1 1000 queue names" required:"the queues to work through, such as 'queues: [orders]'"`
	// With `strict`, a queue is served only when the queues listed before it have no work. With `turns`, the queues take turns to start jobs.
	Order string `yaml:"order" oneof:"strict turns" default:"strict"` // one of the Order constants; "" is strict
	// How many of the capsule's jobs can run at once on this agent. If unset, the limit grows to fit the workers' concurrency.
	Concurrency int `yaml:"concurrency" default:"10" range:"1 100000"`
	// How long an app has to finish a job or extend the job's lease.
	Lease time.Duration `yaml:"lease" default:"60s" range:"100ms 24h"`
	// While a capsule with a higher number serves a queue, this capsule polls that queue only every third `poll_interval`.
	ConsumerPriority int `yaml:"consumer_priority" default:"0" range:"-1000000 1000000"`
	// After this many failed attempts in a row, the capsule gets only an occasional job. That applies only while another capsule's jobs succeed. 0 turns this off.
	FailingAfter int `yaml:"failing_after" default:"20" range:"0 1000000"`
	// Sets single_active_consumer on all queues of the capsule.
	SingleActiveConsumer bool `yaml:"single_active_consumer" default:"false"`
	// Users who may pull from the capsule and peek at its queues. If this list and `allow_gids` are empty, everyone who can connect is allowed.
	AllowUIDs []uint32 `yaml:"allow_uids" items:"0 1000 numbers" range:"0 4294967294"`
	// Primary groups whose members may pull from the capsule and peek at its queues.
	AllowGIDs []uint32 `yaml:"allow_gids" items:"0 1000 numbers" range:"0 4294967294"`

	// FollowsSlots is true if the file sets no concurrency for the capsule. Concurrency is then a minimum, and the
	// limit grows to fit the workers' concurrency.
	FollowsSlots bool `json:"-"`
}
