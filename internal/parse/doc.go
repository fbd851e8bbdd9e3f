// Package parse reads values as people and their programs write them. There is
// one parser for each kind of value, shared by the configuration file, headers,
// query parameters, batch lines and flags, so that a spelling that works in one
// place works in all of them.
//
// # Guarantees
//
//   - A spelling with one plausible meaning is accepted. One with several, such
//     as 1,000, 64MB or a time without a zone, is refused, and the error says why.
//   - Whatever [time.ParseDuration], [strconv.ParseInt] and RFC 3339 accept keeps
//     its meaning, and takes a fast path.
//   - Arithmetic is exact, and nothing overflows in silence.
//   - Errors are written to follow the name and value of a setting, as in
//     `delay "5": ` + err.Error(). They never repeat unchecked input.
//
// # Non-guarantees
//
//   - Ranges are the caller's business: most parsers accept negative values.
package parse
