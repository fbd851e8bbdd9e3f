package api

// Statistics and metrics list MaxKinds kinds of each queue. Further kinds share one row, whose name is OtherKinds.
const (
	MaxKinds   = 200
	OtherKinds = "(other)"
)

// KindStat holds the figures of one kind of job in a queue, across all agents.
type KindStat struct {
	Kind    string `json:"kind"`
	Paused  bool   `json:"paused,omitempty"`
	Running int    `json:"running"` // without the jobs that an earlier leader has started
	// These counters begin when the leader takes over, and mean the same as in [Usage].
	Started       uint64  `json:"started"`
	Ended         uint64  `json:"ended"`
	Failed        uint64  `json:"failed"`
	WorkerSeconds float64 `json:"worker_seconds"`
	// These figures describe recent attempts, with a half-life of 30 seconds.
	FailureRate float64 `json:"failure_rate"` // from 0 to 1
	MeanSeconds float64 `json:"mean_seconds"`
	Share       float64 `json:"share"` // its part of the queue's worker time, from 0 to 1
}

// Culprit names the one kind of job that explains most of a queue's recent failures or worker time.
type Culprit struct {
	Kind string `json:"kind"`
	Says string `json:"says"` // the finding in one sentence
	// OneTenant is true if the queue's only noisy tenant explains that worker time as well.
	OneTenant bool `json:"one_tenant,omitempty"`
}
