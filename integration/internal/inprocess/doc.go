// Package inprocess runs whole agents inside a test, so that a fleet and its NATS server can share a virtual clock.
//
// An [Agent] stands for the process of "fairlead run --config FILE". Its sockets, its probes and the NATS URLs of its file are
// addresses in a memnet.Network. The integration suites do not use it directly. They call harness.Virtually, after which StartNATS and
// StartAgent start their servers this way:
//
//	harness.Virtually(t, func(t *testing.T) {
//		server := harness.StartNATS(t)
//		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.ThreeLevels})
//		a.Publish("jobs", "x", api.HeaderDelay, "10m")
//		time.Sleep(10 * time.Minute)
//		a.App("main").Take(1, 1)
//	})
//
// Package bubble lists the rules of virtual time. Idle agents still poll NATS, so a virtual hour costs each of them a few seconds of
// processor time. To let days pass, stop the agents meanwhile.
//
// # Guarantees
//
//   - After [Agent.Kill] returns, neither NATS nor an app hears from the agent again. It hands nothing over.
//
// # Non-guarantees
//
//   - "fairlead run" itself does not run, so signals, exit codes, tracing and systemd need the binary.
//   - Connections have no peer credentials, so an allow list admits nobody.
//   - A link must not delay the greeting of a connection, or separate packets that were sent at the same time. nats.go holds a mutex
//     while it connects and while it creates a bucket's watcher, and the clock would then stand still for ever.
//   - An agent cannot be suspended, and one with an embedded server cannot be killed.
package inprocess
