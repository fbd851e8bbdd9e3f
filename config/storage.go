package config

// checkStorageShares checks that fair_share.storage and limits.max_retrying can take effect. It warns about each store
// that has no limit, because such a store is never half full. The history and the room for retrying jobs always have
// one.
func (d *decoder) checkStorageShares(at string, q *Queue) {
	setting := at + ".fair_share.storage"
	if !q.FairShare.Storage {
		d.warn(q.Limits.MaxRetrying > 0 && d.isValid(setting), at+".limits.max_retrying", "this setting has no effect without fair_share: {storage: true}")
		return
	}
	if !q.FairShare.Enabled {
		d.check(true, setting, "storage cannot be shared while fair_share is off: remove this setting, or remove enabled: false")
		return
	}
	for _, store := range []struct {
		holds, size string
		unlimited   bool
	}{
		{"jobs", "limits.max_bytes", q.Limits.MaxBytes == 0 && q.Limits.MaxMessages == 0},
		{"delayed jobs", "storage.delayed_bytes", q.Storage.DelayedBytes == 0},
		{"dead letters", "storage.dead_letter_bytes", q.DeadLetters.Enabled && q.Storage.DeadLetterBytes == 0},
		{"steps", "storage.step_bytes", q.Steps != nil && q.Storage.StepBytes == 0},
	} {
		d.warn(store.unlimited && d.isValid(at+"."+store.size), setting,
			"the stream of %s has no limit, so one tenant can fill NATS, unless the account requires sizes: set %s", store.holds, store.size)
	}
	d.warn(q.DeadLetters.Enabled && q.DeadLetters.Overflow == "" && q.Storage.DeadLetterBytes > 0 && d.isValid(at+".dead_letters.overflow"), setting,
		"failed jobs pile up in the queue once the stream of dead letters is full: set dead_letters: {overflow: ring} to drop dead letters older than a week, or overflow: wait to keep them all")
}

// largestKeptPayload is about the largest payload that the history can keep on a NATS server with the default max_payload of
// 1 MiB. An entry takes at most half a message, and has the payload in base64.
const largestKeptPayload = 380 << 10

// warnOfKeptPayloads warns if payloads of the size history.max_payload do not fit into the history.
func (d *decoder) warnOfKeptPayloads(at string, q *Queue) {
	setting, size, room := at+".history.max_payload", q.KeptPayload(), q.Storage.HistoryBytes
	if size <= 0 || !d.isValid(setting) {
		return
	}
	holder := "storage.history_bytes"
	if d.isSupplied(at + "." + holder) {
		holder = "the history's stream of " + formatSize(room)
	}
	d.warn(room > 0 && q.History.MaxJobs > room/size, setting,
		"%s holds fewer than %d payloads of this size, but history.max_jobs is %d, so ended jobs can be dropped early: "+
			"raise storage.history_bytes, or lower max_payload or max_jobs", holder, room/size+1, q.History.MaxJobs)
	d.warn(size > largestKeptPayload, setting,
		"a payload is kept only if it takes less than 3/8 of a NATS message. That is 380KiB on an external server with the default max_payload, and 3MiB on an embedded one")
}
