// Package agentwide holds the counters that the queues of one agent share. Each queue decides on a goroutine of its own, without
// locks; these types are the only state between them, and never block for longer than an update takes.
package agentwide
