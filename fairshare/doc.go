// Package fairshare decides whose turn it is among tenants: a weighted fair share, decided by integers alone.
//
// # Concepts
//
// A key is a tenant. A turn is the right to the next message. A weight says how many turns a key is due relative to others.
//
// Every key with work has a pass, a point on a line called virtual time. The lowest pass goes next, and a turn moves it forward by
// 1/weight: a key of weight 3 moves a third as far, and so comes three times as often. This is stride scheduling (Waldspurger and Weihl,
// 1995). A key that comes back starts at
//
//	max(its own pass, virtual time)
//
// where virtual time is where the latest turn began: the rule of start-time fair queueing (Goyal, Vin and Cheng, 1996). The first argument
// means that leaving does not cancel a debt, the second that time asleep earns nothing. Of equal passes the one whose message came first is
// next.
//
//	        Next: the lowest pass            Serve: pass += 1/weight of the message
//	Wake --------------------------> turn ----------------------------------------> …
//
// The [Picker] is a pure value: no clock, lock, goroutine, random number or logger. DESIGN.md has the proofs.
//
// # Guarantees
//
//   - Fair: of two keys that both had work since a common start, with constant weights, served/weight differs by at most one turn each, at
//     every moment. Weights 3 and 1 give 3 and 1 in every window of four.
//   - One-sided: over any stretch of time in which a key always had work, no other key gets more than one turn each ahead of it, in service
//     per weight, however often it leaves and comes back.
//   - Work-conserving: while a key has work, there is a next one.
//   - Deterministic: no turn depends on the order in which keys woke, nor on the order of a map.
//   - Cheap: each call takes O(log keys). Only keys that have work, or a debt, cost memory.
//
// # Non-guarantees
//
//   - A turn is a message, not the time that it takes to work on. [TimePicker] shares time, and [Picker.ChargeCost] a declared cost.
//   - Keys that come for the first time start level with all others. A stream of ever new keys that by itself is more than the workers can do
//     is served before the second turn of old ones.
//   - A changed weight prices the turns to come. What was delivered before is paid at the weight it had.
//   - Debts end when no key has work: nobody is left to whom they could be owed.
package fairshare
