// Package payload compresses job payloads, and decompresses them within a size limit.
//
// [Compress] handles a payload from a publisher, and reports when compression is not worthwhile. [Expand] handles a
// payload from a stream. Any NATS client may have written that payload, so Expand never produces more than the given
// limit.
//
// # Guarantees
//
//   - Expand returns exactly the bytes that were passed to Compress.
//   - For any input, Expand holds at most about twice its limit in memory, and stops reading as soon as the limit is
//     exceeded.
//   - If Expand returns no error, the payload was complete: its trailing length and checksum were verified.
//   - Both functions are safe for concurrent use.
//
// # Non-guarantees
//
//   - The compressed bytes of one payload can differ between versions.
//   - A payload may expand to a thousand times its size. Only the limit bounds the result.
package payload
