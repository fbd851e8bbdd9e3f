// Package inprocess runs complete agents inside a test, so that the agents and their NATS server can share a virtual
// clock.
//
// An [Agent] takes the place of the process "fairlead run --config FILE". Its sockets, its health probes and the NATS
// URLs in its configuration file are addresses in a memnet.Network. The integration suites do not use this package
// directly. They call harness.Virtually, which makes StartNATS and StartAgent start their servers in the test's
// process:
//
//	harness.Virtually(t, func(t *testing.T) {
//		server := harness.StartNATS(t)
//		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.ThreeLevels})
//		a.Publish("jobs", "x", api.HeaderDelay, "10m")
//		time.Sleep(10 * time.Minute)
//		a.App("main").Take(1, 1)
//	})
//
// Package bubble lists the rules of virtual time. Idle agents still poll NATS, so a virtual hour costs each agent a few
// seconds of processor time. To let days pass, stop the agents for that time.
//
// # Guarantees
//
//   - After [Agent.Kill] returns, the agent sends nothing more to NATS or to an app. It does not hand its work over to
//     another agent.
//
// # Non-guarantees
//
//   - The "fairlead run" command itself does not run, so tests of signals, exit codes, tracing and systemd need the
//     binary.
//   - Connections have no peer credentials, so an allow list rejects every client.
//   - A simulated network link must not delay the server's greeting on a new connection, or separate packets that were
//     sent at the same time. nats.go holds a mutex while it connects and while it creates a bucket's watcher, so such a
//     delay would stop the virtual clock forever.
//   - An agent cannot be suspended, and an agent with an embedded server cannot be killed.
package inprocess
