// Package command implements fairlead's command line: the agent, and the tools for operators and shell scripts.
//
// "fairlead run" runs the agent. Most other commands are clients of a running agent's sockets (publish, pull, work,
// status, …). Some read a configuration file (validate, setup, schema), and some start a temporary agent (demo, bench).
//
// # Guarantees
//
//   - The exit code is 0 for success or a finished drain, 1 for a failure, 2 for a usage error, 69 if the agent or NATS
//     is unreachable, 73 if a backup would take the room that jobs need, and 78 for a bad configuration.
//     "run -- COMMAND" exits with the code of its command.
//   - Only data goes to stdout. Errors go to stderr and begin with "fairlead: ". With -o json, tables are printed as
//     JSON.
//   - Escape sequences are written only to a terminal, and never if NO_COLOR is set. Control characters in tenant names
//     and payloads are shown escaped, so a job cannot send escape sequences to the terminal.
//
// # Non-guarantees
//
//   - The layout of tables may change between versions. Scripts should read -o json.
package command
