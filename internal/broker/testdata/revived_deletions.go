// This program shows that deleted messages return when nats-server 2.15.4 is killed twice. It exits with 0 if the
// server has no such fault. Each life of the server is a child process, which kills itself.
//
//	go run internal/broker/testdata/revived_deletions.go
package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"syscall"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

func main() {
	if len(os.Args) == 3 {
		live(os.Args[1], os.Args[2])
	}
	dir := must(os.MkdirTemp("", "revived-deletions"))
	var counts []string
	for _, task := range []string{"fill", "count", "count"} {
		child := exec.Command(must(os.Executable()), dir, task)
		child.Stderr = os.Stderr
		out, err := child.Output()
		if len(out) == 0 {
			log.Fatalf("the server has counted nothing: %v", err)
		}
		counts = append(counts, string(out))
	}
	must(0, os.RemoveAll(dir))
	fmt.Printf("nats-server %s holds %s messages, %s after one kill, and %s after two\n", server.VERSION, counts[0], counts[1], counts[2])
	if counts[1] != counts[0] || counts[2] != counts[0] {
		log.Fatal("deleted messages have returned")
	}
}

// live starts a server on dir, prints how many messages its stream holds, and kills the process.
func live(dir, task string) {
	ns := must(server.NewServer(&server.Options{JetStream: true, StoreDir: dir, DontListen: true, SyncAlways: true}))
	ns.Start()
	js := must(must(nats.Connect("", nats.InProcessServer(ns))).JetStream())
	if task == "fill" {
		// The first file closes at 8 MB. It then holds the deletions of two thirds of its own messages.
		must(js.AddStream(&nats.StreamConfig{Name: "S"}))
		for i := range 100 {
			stored := must(js.Publish("S", make([]byte, 100_000)))
			if i%3 != 0 {
				must(0, js.DeleteMsg("S", stored.Sequence))
			}
		}
	}
	fmt.Print(must(js.StreamInfo("S")).State.Msgs)
	must(0, syscall.Kill(os.Getpid(), syscall.SIGKILL))
	select {}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
