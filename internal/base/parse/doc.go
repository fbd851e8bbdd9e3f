// Package parse parses values in the formats that people and their programs commonly write. There is one parser for
// each kind of value. The configuration file, headers, query parameters, batch lines and flags all share it, so a
// spelling that works in one place works in all of them.
//
// # Guarantees
//
//   - A spelling with one plausible meaning is accepted. An ambiguous spelling, such as 1,000, 64MB or a time without a
//     zone, is refused, and the error says why.
//   - Input that [time.ParseDuration], [strconv.ParseInt] or RFC 3339 accepts keeps its meaning, and takes a fast path.
//   - Arithmetic is exact, and an overflow is an error.
//   - Errors are written to follow the name and value of a setting, as in `delay "5": ` + err.Error(). They never
//     repeat unchecked input.
//
// # Non-guarantees
//
//   - The caller must check ranges: most parsers accept negative values.
package parse
