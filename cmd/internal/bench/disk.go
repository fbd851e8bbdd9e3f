package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// Disk describes how the NATS servers of a benchmark run sync their writes to disk.
type Disk struct {
	Sync     bool          `json:"sync,omitempty"`         // the servers sync every write
	SyncTime time.Duration `json:"sync_time_ns,omitempty"` // added to each sync; see [SlowSyncs]
}

// note returns a sentence about the sync settings, for use in tables and charts. Call it only if d.Sync is set.
func (d Disk) note() string {
	if d.SyncTime > 0 {
		return fmt.Sprintf("The servers synced every write, and each sync was delayed by %s.", d.SyncTime)
	}
	return "The servers synced every write."
}

// SlowSyncs returns an strace command line that adds delay to every fsync of a program. The caller appends the program
// and its arguments. delay must be at least a microsecond. The program stays a direct child of the process that starts
// it. SlowSyncs fails if strace is missing or is not permitted to trace.
func SlowSyncs(ctx context.Context, delay time.Duration) ([]string, error) {
	// strace stops a new thread at every system call until the thread makes a traced one. Each of Go's threads calls
	// sigaltstack as it starts.
	flags := []string{"-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync,sigaltstack", "-e", fmt.Sprint("inject=fsync:delay_enter=", delay.Microseconds())}
	out, err := exec.CommandContext(ctx, "strace", slices.Concat(flags, []string{"true"})...).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("strace is not on the PATH; install it (it runs only on Linux)")
	}
	// Treat warnings as errors. Without seccomp, strace only warns, and then slows down every system call.
	if out = bytes.TrimSpace(out); len(out) > 0 {
		return nil, fmt.Errorf("strace cannot delay syncs on this machine: %s", out)
	}
	if err != nil {
		return nil, fmt.Errorf("strace cannot delay syncs on this machine: %w", err)
	}
	return slices.Concat([]string{"strace", "-D"}, flags), nil
}

// syncFlags returns the nats-server flags that make it sync every write, or nil if b.Sync is false. The setting has no
// flag, so syncFlags writes it into a configuration file.
func (b *bench) syncFlags() ([]string, error) {
	if !b.Sync {
		return nil, nil
	}
	path := filepath.Join(b.Dir, "nats.conf")
	if err := os.WriteFile(path, []byte("jetstream {sync_interval: always}\n"), 0o600); err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	return []string{"-c", path}, nil
}
