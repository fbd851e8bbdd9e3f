package parse

import (
	"time"
)

// This file says how far ahead a job can be put off. The clients in other languages each have a copy of the
// limit, which the conformance tests check.

const (
	// Horizon limits delays, start times, TTLs, snoozes, sleeps and waits for signals. It covers any ten years of the
	// calendar, and has a day to spare for time zones and clocks.
	Horizon = 3654 * 24 * time.Hour
	// HorizonText is how messages name Horizon.
	HorizonText = "ten years (3654d)"
)
