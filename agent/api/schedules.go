package api

import "time"

// Headers that set when a schedule publishes.
const (
	HeaderCron     = "Fairlead-Cron"
	HeaderTimezone = "Fairlead-Timezone"
	HeaderEvery    = "Fairlead-Every"
)

const (
	// MaxSchedulePayload is the maximum size of a schedule's payload, in bytes.
	MaxSchedulePayload = 16 << 10
	// MaxSchedulesPage is the maximum number of schedules in one page of a list.
	MaxSchedulesPage = 1000
)

// The values of [Schedule.From], which says where a schedule was defined.
const (
	ScheduleFromAPI    = "api"
	ScheduleFromConfig = "config"
)

// Schedule is the response to PUT and GET /v1/queues/{queue}/schedules/{name}, and an item of a [ScheduleList].
type Schedule struct {
	Queue    string `json:"queue"`
	Name     string `json:"name"`
	Key      string `json:"key"`
	From     string `json:"from"` // ScheduleFromAPI or ScheduleFromConfig
	Cron     string `json:"cron,omitempty"`
	Timezone string `json:"timezone,omitempty"`
	Every    string `json:"every,omitempty"` // a duration, such as 10m0s
	Kind     string `json:"kind,omitempty"`
	Dedup    Dedup  `json:"dedup,omitempty"` // DedupUnfinished, or absent
	// NextAt is the next scheduled time. It is nil only if the stored schedule is damaged or Missing.
	NextAt *time.Time `json:"next_at"`
	// LastAt is the latest scheduled time at which a job was published, or nil.
	LastAt *time.Time `json:"last_at"`
	// LastError says why the latest scheduled job could not be published. It is cleared by the next successful publish.
	LastError string `json:"last_error"`
	// SkippedAt is the latest scheduled time, if it published nothing because of DedupUnfinished. BlockedBy is then the
	// id of the job that had not ended.
	SkippedAt *time.Time `json:"skipped_at,omitempty"`
	BlockedBy string     `json:"blocked_by,omitempty"`
	// Paused says who has paused the schedule, when and why. It is nil unless the schedule is paused.
	Paused *Said `json:"paused,omitempty"`
	// Missing is true in a list if only the pause is left, as when the schedule was removed from the configuration file.
	Missing bool `json:"missing,omitempty"`
	// Options holds the publish headers that the schedule's jobs get, keyed by their names in lower case.
	Options map[string]string `json:"options"`
	// Data is the payload if it is valid UTF-8; otherwise DataBase64 holds it. Only the response to a GET of a single
	// schedule includes the payload.
	Data       *string `json:"data,omitempty"`
	DataBase64 []byte  `json:"data_base64,omitempty"`
}

// ScheduleList is the response to GET /v1/queues/{queue}/schedules. It is ordered by tenant and name.
type ScheduleList struct {
	Schedules []Schedule `json:"schedules"`
	Next      string     `json:"next,omitempty"` // pass it as After to get the next page; "" on the last page
}

// ScheduleQuery holds the parameters of GET /v1/queues/{queue}/schedules. The zero value asks for the first page of all
// schedules.
type ScheduleQuery struct {
	Key   *string // only this tenant's schedules; "" for those without a key, nil for all tenants
	Max   int     // 1 to MaxSchedulesPage; 0 means 100
	After string  // the Next value of the previous page
}
