// This program shows that nats-server 2.15.4 reads a stream's files over and over when many schedules are due together.
// It exits with 0 if the server has no such fault. It needs Linux, which counts the bytes that a process reads.
//
//	go run internal/broker/testdata/due_schedules.go
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"runtime"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	schedules = 20_000
	size      = 4000
	// mostReads is how many times the server may read the stored bytes.
	mostReads = 20
)

func main() {
	dir := must(os.MkdirTemp("", "due-schedules"))
	reads := run(dir)
	_ = os.RemoveAll(dir) // the server is too busy to stop, and may still add a file
	fmt.Printf("nats-server %s has read the schedules %d times\n", server.VERSION, reads)
	if reads > mostReads {
		log.Fatal("the files are read over and over")
	}
}

// run lets the schedules fall due, and returns how many times the server reads their bytes before it releases the first.
// It stops counting above mostReads.
func run(dir string) (reads int) {
	ns := must(server.NewServer(&server.Options{JetStream: true, StoreDir: dir, DontListen: true}))
	ns.Start()
	nc := must(nats.Connect("", nats.InProcessServer(ns)))
	js := must(jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(schedules)))
	released := must(nc.SubscribeSync("released"))
	for lead := 3 * time.Second; !store(js, time.Now().Add(lead)); lead *= 2 {
		must(0, js.DeleteStream(context.Background(), "S"))
		released = must(nc.SubscribeSync("released"))
	}
	go func() { // like a busy process that has little memory to spare
		for {
			runtime.GC()
		}
	}()
	before := bytesRead()
	for reads <= mostReads {
		_, err := released.NextMsg(10 * time.Millisecond)
		if reads = (bytesRead() - before) / (schedules * size); err == nil {
			break
		}
	}
	return reads
}

// store creates a stream with schedules that are due at the given time. It reports whether it has finished before then.
func store(js jetstream.JetStream, due time.Time) bool {
	must(js.CreateStream(context.Background(), jetstream.StreamConfig{
		Name: "S", Subjects: []string{"at.*", "due"}, AllowMsgSchedules: true,
		RePublish: &jetstream.RePublish{Source: "due", Destination: "released", HeadersOnly: true},
	}))
	header := nats.Header{"Nats-Schedule": {"@at " + due.Format(time.RFC3339Nano)}, "Nats-Schedule-Target": {"due"}}
	for i := range schedules {
		must(js.PublishMsgAsync(&nats.Msg{Subject: fmt.Sprint("at.", i), Header: header, Data: make([]byte, size)}))
	}
	<-js.PublishAsyncComplete()
	return time.Now().Before(due)
}

func bytesRead() (n int) {
	must(fmt.Sscanf(string(must(os.ReadFile("/proc/self/io"))), "rchar: %d", &n))
	return n
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
