package client

import (
	"fmt"
	"runtime"
	"strings"
	"time"
)

const (
	maxStackDump = 64 << 20 // bytes
	// stackDumpLife is how long one dump serves. Taking it stops the program, and many handlers may be abandoned at once.
	stackDumpLife = time.Second
)

// stackDump finds the goroutines of stuck handlers. The zero value is ready to use.
type stackDump struct {
	text    string
	takenAt time.Time
}

// find returns the stack of the goroutine that runs the handler of j, or "" if it is not found. It recognises that
// goroutine by the argument of worker.handle, because recording a goroutine's id would slow every job down.
func (d *stackDump) find(j *job) string {
	if now := time.Now(); now.Sub(d.takenAt) > stackDumpLife {
		d.text, d.takenAt = allStacks(), now
	}
	argument := fmt.Sprintf(", %p)", j)
	for stack := range strings.SplitSeq(d.text, "\n\n") {
		above, call, _ := strings.Cut(stack, "client.(*worker).handle(")
		if arguments, _, _ := strings.Cut(call, "\n"); strings.HasSuffix(arguments, argument) {
			return above[:strings.LastIndexByte(above, '\n')]
		}
	}
	return ""
}

// allStacks returns the stacks of all goroutines, up to maxStackDump.
func allStacks() string {
	for size := 1 << 20; ; size *= 4 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, true); n < size || size >= maxStackDump {
			return string(buffer[:n])
		}
	}
}
