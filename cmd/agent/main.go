// Command agent is the fairlead program under its older name. It behaves exactly like cmd/fairlead.
package main

import "github.com/fairlead/fairlead/cmd/internal/command"

func main() { command.Main() }
