package names

// SyncCheckStream returns the name of the temporary stream in which a server's syncs are measured. It has no underscore
// after the prefix, so that a backup does not take it for one of the installation's streams.
func (n Names) SyncCheckStream() string { return n.upper + "-SYNC-CHECK" }

// SyncCheckPrefix returns the subject prefix of that stream, including the trailing dot.
func (n Names) SyncCheckPrefix() string { return n.prefix + ".sync." }
