//go:build !linux

package store

// openForWriting reports whether a process is known to have a file open for writing. Only Linux tells.
func openForWriting(string) bool { return false }
