// Command fairlead runs the agent, and provides tools for operators and shell scripts. "fairlead help" lists the
// commands.
//
//	go install ./cmd/fairlead
package main

import "github.com/fairlead/fairlead/cmd/internal/command"

func main() { command.Main() }
