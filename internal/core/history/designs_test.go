package history

import (
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// usage returns the process's CPU time in microseconds, and its live heap.
func usage() (cpu, heap float64) {
	var r syscall.Rusage
	var stats runtime.MemStats
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r)
	runtime.GC()
	runtime.GC() // empties the server's pools
	runtime.ReadMemStats(&stats)
	return float64(r.Utime.Nano()+r.Stime.Nano()) / 1000, float64(stats.HeapAlloc)
}

func emptyStream(b *testing.B) jetstream.JetStream {
	s, err := server.NewServer(&server.Options{JetStream: true, StoreDir: b.TempDir(), DontListen: true, NoSigs: true})
	if err != nil {
		b.Fatal(err)
	}
	s.Start()
	b.Cleanup(s.Shutdown)
	s.ReadyForConnections(time.Minute)
	nc, err := nats.Connect("", nats.InProcessServer(s))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(nc.Close)
	js, _ := jetstream.New(nc)
	if _, err := js.CreateStream(b.Context(), jetstream.StreamConfig{Name: "H", Subjects: []string{"h.>"}}); err != nil {
		b.Fatal(err)
	}
	return js
}

// BenchmarkDesigns compares batches with a subject for each job, when 64 jobs end together. Writer and server share the process.
func BenchmarkDesigns(b *testing.B) {
	const together = 64
	for _, design := range []string{"batches", "subjects"} {
		b.Run(design, func(b *testing.B) {
			js, catalog, entries := emptyStream(b), new(Catalog), make([]Entry, together)
			cpu, heap := usage()
			for round := uint64(1); b.Loop(); round++ {
				for i := range entries {
					seq := round*together + uint64(i)
					entries[i].Job = api.Job{
						Seq: seq, ID: "order-" + strconv.FormatUint(seq, 10), Key: "acme", State: api.JobDone, EnqueuedAt: noon, EndedAt: noon,
						Attempts: []api.JobAttempt{{Attempt: 1, StartedAt: noon, EndedAt: noon, Agent: "pod-1"}},
					}
					if design == "subjects" {
						js.PublishAsync("h.done.acme."+entries[i].ID+"."+strconv.FormatUint(seq, 10), appendJob(nil, &entries[i].Job))
					}
				}
				if design == "batches" {
					batch := Pack(1, entries, batchBytes)
					catalog.Add(round, batch.Contents)
					js.PublishMsgAsync(&nats.Msg{Subject: "h.q", Header: nats.Header{Header: {batch.String()}}, Data: batch.Body})
				}
				<-js.PublishAsyncComplete()
			}
			cpuAfter, heapAfter := usage()
			b.ReportMetric((cpuAfter-cpu)/float64(b.N*together), "cpu-µs/job")
			b.ReportMetric((heapAfter-heap)/float64(b.N*together), "B/job")
			runtime.KeepAlive(catalog)
		})
	}
}
