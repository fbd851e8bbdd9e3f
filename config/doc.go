// Package config reads the agent's YAML configuration file. It fills in defaults, validates all settings, and reports all
// problems at once, each with its position in the file.
//
// The structs in config.go, queue.go and events.go define the settings. A field's tags give the setting's key, default
// and bounds, and its comment is the setting's description. The decoder walks the file's YAML nodes and these structs
// together. The JSON Schema, the configuration reference and the stored form of a queue are generated from the same
// structs, so they cannot disagree.
//
// The type of a setting decides how its value is parsed, not the rules of YAML. "10" is a number for a numeric setting,
// and 007 is text for a text setting. Durations, sizes, rates and numbers have the same syntax as in headers and flags.
// ${VAR}, ${VAR:-default} and ${VAR:?message} are expanded in values and in the names of tenants and plans. Expansion
// happens after the YAML is parsed, so a variable's content cannot add settings.
//
// Before decoding, defaults.go merges the defaults section, the preset and storage.size into each queue's YAML nodes. So a
// [Queue] has all of its settings, and does not show where they were written.
//
// # Guarantees
//
//   - No file makes the parser panic, hang, or use memory out of proportion to the file's size.
//   - All problems are reported together (up to 1000), each with a line and a column. Each mistake is reported once:
//     checks that compare settings skip a setting that is itself invalid.
//   - No setting is silently ignored. A setting that has no effect causes a warning.
//   - Queue's JSON form is lossless. Equal definitions have equal bytes and the same [Queue.Hash] on every machine.
//
// # Non-guarantees
//
//   - The files and folders that settings name, such as credentials and certificates, are not opened, and addresses are
//     not resolved. A configuration can therefore be checked on another machine than the one that will use it.
//   - Parsing stops at a YAML syntax error, so the rest of the file is not checked.
//   - The schema validates each setting separately. Only Parse checks the rules that involve several settings.
package config
