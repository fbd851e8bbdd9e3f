// Command fairlead is the agent and the tools of its operators and shell scripts. "fairlead help" lists them.
//
//	go install ./cmd/fairlead
package main

import "github.com/fairlead/fairlead/cmd/internal/command"

func main() { command.Main() }
