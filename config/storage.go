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
		"failed jobs pile up in the queue once their dead letters have no room: set dead_letters: {overflow: ring} to drop the oldest, or overflow: wait to keep all")
}
