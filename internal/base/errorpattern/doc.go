// Package errorpattern turns the first line of an error into a pattern that similar errors share. It is pure.
//
// A pattern is the line with [Wildcard] in place of its numbers and ids: "endpoint 17 not found" becomes "endpoint <*> not found".
// Ids are UUIDs, times, email addresses, hexadecimal words, and random words such as ULIDs and Stripe's ids.
//
// Operators retry or delete all errors of a pattern at once. So where the rules are in doubt, they keep errors apart. Status and error
// codes stay, because HTTP 404 and HTTP 503 need different remedies. Names with a few digits stay too, such as S3, utf8 and sha256.
//
// # Guarantees
//
//   - The pattern depends only on the line, and takes time in proportion to its length.
//   - A line without numbers and ids is its own pattern.
//
// # Non-guarantees
//
//   - Ids that look like words, such as user17 or a tenant's name, are not recognised.
//   - Another version of Fairlead may give a line another pattern.
package errorpattern
