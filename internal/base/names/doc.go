// Package names builds and parses the names of everything that Fairlead keeps in one NATS account: streams, subjects
// and subject tokens. It does no I/O, and knows nothing about NATS except the syntax of subjects.
//
// # Subjects
//
// A subject consists of a queue's prefix and a few more tokens. For a job, these are the class, which encodes its
// priority level, and the key of its tenant:
//
//	fl.q.<queue>.p<level>.<key>                 a job with a priority ([Class])
//	fl.q.<queue>.d.<key>                        a job without a priority ([NoPriority])
//	fl.delay.<queue>.at.<class>.<key>.<handle>  a delayed job that is not due yet ([Delayed])
//	fl.delay.<queue>.due.<class>.<key>.<handle> a delayed job that is due
//	fl.dead.<queue>.<class>.<key>.<seq>         a dead letter
//	fl.schedule.<queue>.<key>.<name>            a schedule that was set through the API; its name is encoded like a key
//	fl.e.<key>.<topic>                          an event; its topic has up to eight tokens
//	fl.e.id                                     reserves the id of an event
//	fl.j.<queue>                                the records of the queue's journal
//	fl.lead.<queue>                             requests to the queue's leader
//	fl.new.<queue>.<class>.<key>                the headers of new jobs
//	fl.topic.<topic>                            a broadcast, which no stream stores
//
// Queue names come from the configuration, which allows no character that has a special meaning in a subject.
//
// # Keys
//
// A tenant's key can be any text that has at most 128 bytes after encoding. In a token, letters, digits, - and _ are
// unchanged, and every other byte becomes =XX in hex. The empty key is [Unkeyed].
//
// # Guarantees
//
//   - No byte of a key changes a subject's number of tokens, or acts as a wildcard. The encoding is one-to-one
//     ([EncodeKey], [DecodeKey]): no two tokens mean the same key, and no two keys have the same token.
//   - [Class] and [ClassLevel], [Delayed.Subject] and [ParseDelayed], and [NewHandle] and [ParseHandle] are inverses.
//     The second function of each pair rejects any input that the first cannot produce.
//   - Two queues have no name in common, and neither do two prefixes that differ in more than case.
//
// # Non-guarantees
//
//   - Keys are not Unicode-normalised, so two keys that look alike may be different.
package names
