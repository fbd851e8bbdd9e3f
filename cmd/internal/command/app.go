package command

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/cmd/internal/logbuffer"
	"github.com/fairlead/fairlead/config"
)

// app is one invocation of the command line. It holds the standard streams, the environment, signals and the clock, so
// that tests can replace them.
type app struct {
	stdin  io.Reader
	stdout io.Writer
	stderr io.Writer
	lookup func(name string) (string, bool) // reads an environment variable

	// subscribe returns a channel of stop signals and SIGHUP, and a function that unsubscribes from them.
	subscribe func() (<-chan os.Signal, func())
	// now returns the current time. It is used to tell a second stop request from a duplicate of the first.
	now func() time.Time

	agents agentFuncs

	// logBuffer stands in front of stderr if the command runs an agent, and is nil otherwise.
	logBuffer *logbuffer.Writer

	// started is set once cobra has accepted the arguments and called a command. Until then, errors are usage errors.
	started bool
}

// agentFuncs holds the functions of package agent that commands call, so that tests can replace them.
type agentFuncs struct {
	new   func(*config.Config, agent.Options) instance
	setup func(ctx context.Context, cfg *config.Config, log hclog.Logger, recreate []string) error
	check func(context.Context, *config.Config) (problems, warnings []string, err error)
}

var realAgentFuncs = agentFuncs{new: func(cfg *config.Config, o agent.Options) instance { return agent.New(cfg, o) }, setup: agent.Recreate, check: agent.Check}

// instance is the part of *agent.Agent that commands use. Tests substitute a fake.
type instance interface {
	Start(ctx context.Context) error
	DrainToStop(ctx context.Context, cause agent.StopCause) error
	Stop(ctx context.Context) error
	Reload(cfg *config.Config) error
	RefusedReload(err error)
	Done() <-chan struct{}
	Err() error
	Ready() error
	DashboardURL() string
}

func newApp() *app {
	return &app{stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr, lookup: os.LookupEnv, subscribe: subscribe, now: time.Now, agents: realAgentFuncs}
}

// Main runs the command in os.Args, and exits the process with that command's exit code.
func Main() { os.Exit(newApp().run(context.Background(), os.Args[1:])) }

// run runs the command in args, prints its error if it fails, and returns the exit code.
func (a *app) run(ctx context.Context, args []string) int {
	defer a.flushLog()
	root := a.rootCommand()
	checkRepeatedFlags(root)
	root.SetArgs(append([]string{}, args...)) // must not be nil, or cobra would read os.Args
	root.SetIn(a.stdin)
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	command, err := root.ExecuteContextC(ctx)
	if err != nil && !a.started && !errors.As(err, new(*exitError)) {
		err = usageError(err)
	}
	return a.reportError(command, err)
}

// rootCommand builds the "fairlead" command with all its subcommands.
func (a *app) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "fairlead",
		Short: "A job queue for multi-tenant services",
		Long: `Fairlead is a job queue for multi-tenant services. The Fairlead agent is a process that runs beside
your app and stores jobs in NATS. Jobs with a higher priority run first. Within each priority, every
tenant gets a fair share of the workers.

Workers take jobs from a capsule, which is a named list of queues.`,
		Example: `  fairlead run --dev                                  # try it, without any setup
  fairlead publish default --key acme 'hello'         # publish a job
  fairlead work default --concurrency 4 -- ./handler  # run a command for each job`,
		Version:           thisBuild().String(),
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetVersionTemplate("fairlead {{.Version}}\n")
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(helpCommand(root))
	root.AddCommand(
		a.runCommand(), a.validateCommand(), a.permissionsCommand(), a.setupCommand(), a.demoCommand(), a.replayCommand(),
		a.publishCommand(), a.emitCommand(), a.signalCommand(), a.pullCommand(), a.snoozeCommand(), a.workCommand(),
		a.statusCommand(), a.topCommand(), a.dashboardCommand(), a.queuesCommand(), a.jobCommand(), a.jobsCommand(), a.peekCommand(), a.delayedCommand(), a.deadCommand(),
		a.pauseCommand(), a.resumeCommand(), a.weightCommand(), a.purgeCommand(), a.cancelCommand(), a.wakeCommand(), a.rerunCommand(),
		a.tenantCommand(), a.planCommand(), a.eraseCommand(),
		a.drainCommand(), a.healthCommand(), a.waitCommand(),
		a.backupCommand(), a.storeCommand(), a.benchCommand(), a.schemaCommand(), a.versionCommand(), a.completionCommand(),
	)
	root.AddCommand(a.initCommand(), a.natsServerCommand())
	root.AddCommand(a.schedulesCommand(), a.workersCommand(), a.outboxCommand())
	acceptTenantFlag(root)
	acceptBooleanWords(root)
	showPlainSwitches(root)
	groupCommands(root)
	a.wrapCommands(root.Commands())
	return root
}

// wrapCommands recursively wraps each command so that it sets a.started when it runs, and so that argument errors show
// its usage. A command that only groups subcommands is made to return a usage error, which lists them if none was
// given.
func (a *app) wrapCommands(commands []*cobra.Command) {
	for _, command := range commands {
		a.wrapCommands(command.Commands())
		body := command.RunE
		if body == nil {
			command.Args = cobra.ArbitraryArgs
			command.RunE = func(command *cobra.Command, args []string) error {
				if len(args) > 0 {
					return usagef("%s has no subcommand %s", command.CommandPath(), quote(args[0]))
				}
				return usagef("%s needs a subcommand: choose one of %s", command.CommandPath(), subcommandNames(command))
			}
			continue
		}
		command.Args = withUsageHint(command.Args)
		command.RunE = func(command *cobra.Command, args []string) error {
			a.started = true
			return body(command, args)
		}
	}
}

// subcommandNames returns the names of command's subcommands, separated by commas.
func subcommandNames(command *cobra.Command) string {
	var names []string
	for _, c := range command.Commands() {
		names = append(names, c.Name())
	}
	return strings.Join(names, ", ")
}

// helpCommand returns a replacement for cobra's help command. It adds an example, and fails for an unknown topic.
func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:     "help [COMMAND]",
		Short:   "Show the help of a command",
		Example: "  fairlead help publish",
		RunE: func(_ *cobra.Command, args []string) error {
			command, rest, err := root.Find(args)
			if err == nil && len(rest) > 0 {
				err = errors.New("unknown command " + quote(rest[0]) + " for \"fairlead\"")
			}
			if err != nil {
				return usageError(err)
			}
			command.InitDefaultHelpFlag() // list --help among the flags, as "COMMAND --help" does
			return command.Help()
		},
	}
}
