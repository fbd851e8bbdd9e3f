// This program deadlocks a stream of nats-server 2.15.3 or 2.15.4, and prints the goroutine that waits for itself. It
// exits with 0 if the server has no such fault. It needs no root, because a limit on file sizes stands in for the full
// disk.
//
//	go run internal/broker/testdata/purge_deadlock.go
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

func main() {
	dir := must(os.MkdirTemp("", "purge-deadlock"))
	ns := must(server.NewServer(&server.Options{JetStream: true, StoreDir: dir, DontListen: true}))
	ns.Start()
	js := must(must(nats.Connect("", nats.InProcessServer(ns))).JetStream())
	must(js.AddStream(&nats.StreamConfig{Name: "S"}))
	for range 400 {
		must(js.Publish("S", []byte("a message")))
	}

	// The purge appends 200 tombstones of 30 bytes to the block. Leave room for three and a third.
	block := must(os.Stat(filepath.Join(dir, "jetstream/$G/streams/S/msgs/1.blk")))
	size := uint64(block.Size()) + 100
	must(0, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: size, Max: size}))
	err := js.PurgeStream("S", &nats.StreamPurgeRequest{Sequence: 201}, nats.MaxWait(5*time.Second))
	fmt.Printf("nats-server %s answers the purge with: %v\n", server.VERSION, err)

	var dump strings.Builder
	must(0, errors.Join(pprof.Lookup("goroutine").WriteTo(&dump, 2), os.RemoveAll(dir)))
	for stack := range strings.SplitSeq(dump.String(), "\n\n") {
		if strings.Contains(stack, "compactLocked") {
			log.Fatalf("deadlock:\n%s", stack)
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
