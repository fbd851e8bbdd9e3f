//go:build !linux

package store

// openForWriting always returns false, because only Linux can tell whether another process has a file open for writing.
func openForWriting(string) bool { return false }
