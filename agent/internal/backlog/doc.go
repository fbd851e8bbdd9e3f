// Package backlog tracks the messages of a queue that are stored and were never handed out.
package backlog
