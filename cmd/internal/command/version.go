package command

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/internal/version"
)

// build holds the version and build details of this binary, as "fairlead version" prints them.
type build struct {
	Version  string `json:"version"` // 0.1.0 at the tag v0.1.0; between tags, it includes the commit
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified"` // built with uncommitted changes
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// thisBuild returns the build details of the running binary. The version comes from the git tag or the module version.
func thisBuild() build {
	b := build{Version: version.Of(""), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	b.Version = version.Of(info.Main.Version)
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func (b build) String() string {
	commit := ""
	if b.Revision != "" {
		commit = fmt.Sprintf("commit %.12s, ", b.Revision)
	}
	return fmt.Sprintf("%s (%s%s, %s)", b.Version, commit, b.Go, b.Platform)
}

func (a *app) versionCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Example: `  fairlead version
  fairlead version -o json`,
		Args: cobra.NoArgs,
	}
	output := addOutputFlag(command, "table", "json")
	command.RunE = func(*cobra.Command, []string) error {
		return printResult(a, output, thisBuild(), func(w io.Writer, b build) { fmt.Fprintln(w, "fairlead", b) })
	}
	return command
}
