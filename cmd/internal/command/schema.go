package command

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/config"
)

func (a *app) schemaCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of the configuration file",
		Long: `Print the JSON Schema of the configuration file, for use in editors and validators. With -o
markdown, print a reference of all settings.`,
		Example: `  fairlead schema > fairlead.schema.json
  fairlead schema -o markdown > configuration-reference.md`,
		Args: cobra.NoArgs,
	}
	output := addOutputFlag(command, "json", "markdown")
	command.RunE = func(*cobra.Command, []string) error {
		text := config.Schema
		if output.value == "markdown" {
			text = string(config.ReferencePage())
		}
		_, err := io.WriteString(a.stdout, text)
		return err
	}
	return command
}
