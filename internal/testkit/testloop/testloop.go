// Package testloop bounds the loops of tests that end only if the code under test is correct. Without a bound, a bug
// can make such a loop fill the machine's memory long before the test times out.
//
//	for turn := 0; queue.HasWork(); turn = testloop.Next(turn) {
//
// # Guarantees
//
//   - A loop that counts with [Next] panics after 100,000 turns, and the stack trace names the loop.
//
// # Non-guarantees
//
//   - It does not limit the time or the memory of a single turn.
package testloop

import "fmt"

const maxTurns = 100_000

// Next returns turn+1, and panics if that reaches the limit.
func Next(turn int) int {
	if turn+1 >= maxTurns {
		panic(fmt.Sprintf("testloop: the loop has not ended after %d turns", maxTurns))
	}
	return turn + 1
}
