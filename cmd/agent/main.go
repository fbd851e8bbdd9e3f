// Command agent is the fairlead program. It behaves exactly like cmd/fairlead, which gives the binary its usual name.
package main

import "github.com/fairlead/fairlead/cmd/internal/command"

func main() { command.Main() }
