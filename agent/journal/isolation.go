package journal

// FeatureIsolation names the operations and fields of this file. An agent that skips them loses no job, but forgets spent budgets,
// snoozed tenants, time limits, crashes, and the slots of cancelled jobs.
const FeatureIsolation = "isolation"

// Isolation says what may run beside a job in one session.
type Isolation uint8

// The degrees of isolation, the weakest first.
const (
	Shared  Isolation = iota // anything
	Suspect                  // no other suspect
	Alone                    // nothing
)
