package config

import "github.com/fairlead/fairlead/internal/base/parse"

// allowUnsyncedVariable gives nats.allow_unsynced its default. Unlike the setting, it is harmless to 1.3.0.
const allowUnsyncedVariable = "FAIRLEAD_ALLOW_UNSYNCED"

// IsOnDisk reports whether the queue's jobs are stored in files.
func (q Queue) IsOnDisk() bool { return q.Storage.Type != "memory" }

// SyncsAlways reports whether the server syncs each write before it confirms it. That is so unless an interval is set.
func (e *Embedded) SyncsAlways() bool { return e.SyncInterval <= 0 }

// checkAllowUnsynced fills in the default of nats.allow_unsynced, and refuses the setting for an embedded server.
func (d *decoder) checkAllowUnsynced(n *NATS) {
	const at = "nats.allow_unsynced"
	if n.Embedded != nil {
		d.check(d.isSet(at), at, "this setting does not apply to an embedded server: remove it, or set nats.embedded.sync_interval")
		return
	}
	if text := d.allowUnsynced; text != "" && !d.isSet(at) {
		allow, err := parse.Bool(text)
		d.check(err != nil && text != "1" && text != "0", "nats", "the variable %s is %q: set it to 1 or 0", allowUnsyncedVariable, shorten(text))
		n.AllowUnsynced = allow || text == "1"
	}
}
