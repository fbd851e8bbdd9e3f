package api

// Headers with which a worker says where it runs when it opens a session. The agent only displays their values.
const (
	HeaderHost = "Fairlead-Host" // the host name, percent-encoded
	HeaderPID  = "Fairlead-Pid"  // the process id, as the worker's own container sees it
)

// MaxWorkerJobs is the maximum number of jobs that a [Worker] lists.
const MaxWorkerJobs = 100

// WorkerList is the response to GET /v1/workers. It has the worker processes of one agent, ordered by host and pid.
type WorkerList struct {
	Workers []Worker `json:"workers"`
}

// Worker describes a process that has a session with the agent. Its counts start when it connects.
type Worker struct {
	Host string `json:"host,omitempty"` // "" if the client did not send it
	PID  int    `json:"pid,omitempty"`  // 0 if the client did not send it
	// NoSession marks the entry for the jobs whose process is unknown, because they were pulled without a session or
	// from another agent. That entry has only Running and Jobs.
	NoSession        bool    `json:"no_session,omitempty"`
	ConnectedSeconds float64 `json:"connected_seconds"`
	Slots            int     `json:"slots"` // the sum that its sessions have declared; 0 if they have not
	Running          int     `json:"running"`
	Acks             uint64  `json:"acks"`
	Failures         uint64  `json:"failures"` // nacks, rejections, timeouts and expired leases
	// Prefetch is the answer to its latest pull that has asked for an invitation to prefetch, or "".
	Prefetch Prefetch `json:"prefetch,omitempty"`
	// Jobs lists up to MaxWorkerJobs running jobs. Revoked jobs come first, and then the oldest.
	Jobs []WorkerJob `json:"jobs"`
}

// WorkerJob describes a job that a worker has received and not settled.
type WorkerJob struct {
	Queue          string  `json:"queue"`
	Seq            uint64  `json:"seq"`
	Key            string  `json:"key"`
	ID             string  `json:"id,omitempty"`
	Kind           string  `json:"kind,omitempty"`
	Attempt        int     `json:"attempt"`
	RunningSeconds float64 `json:"running_seconds"`
	// Revoked is RevokedCancelled or RevokedTimeout if the worker has been told to stop the job.
	Revoked string `json:"revoked,omitempty"`
}
