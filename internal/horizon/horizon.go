// Package horizon says how far ahead a job can be put off. The clients in other languages each have a copy of both
// limits, which the conformance tests check.
package horizon

import "time"

const (
	// Max limits delays, start times, TTLs, snoozes, sleeps and waits for signals. It covers any ten years of the
	// calendar, and has a day to spare for time zones and clocks.
	Max = 3654 * 24 * time.Hour
	// Text is how messages name Max.
	Text = "ten years (3654d)"
	// OlderMax is the limit of agents up to 0.8.0 for all of these but the TTL.
	OlderMax = 365 * 24 * time.Hour
)
