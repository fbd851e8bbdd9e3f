package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/cmd/internal/natsserver"
)

func (a *app) drainCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "drain",
		Short: "Stop delivering jobs at this agent, and wait for running jobs to finish",
		Long: `Stop delivering jobs at this agent, and wait for its running jobs to finish. Both --wait and the
agent's drain_timeout setting limit how long the command waits. If jobs are still running at that
point, the exit code is 1.

Your app can still publish jobs until the agent gets SIGTERM. This command connects to the agent's
admin socket.`,
		Example: `  fairlead drain
  fairlead drain --wait 2m        # in a pod's preStop hook
  fairlead drain --wait 0s        # start the drain without waiting`,
		Args: cobra.NoArgs,
	}
	wait := 30 * time.Second
	addDurationFlag(command, &wait, "wait", 0, "how long to wait; 0s does not wait")
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, _ []string) error {
		ctx, cancel := context.WithTimeoutCause(ctx, wait+10*time.Second, errAgentTimeout)
		defer cancel()
		done, err := c.Drain(ctx, wait)
		if err != nil {
			return err
		}
		if !done && wait == 0 {
			_, err = fmt.Fprintln(a.stdout, "draining")
			return err
		}
		// The agent may have stopped waiting after its drain_timeout, so check whether jobs are still running.
		status, err := c.Status(ctx)
		if err != nil {
			return err
		}
		held := 0
		for _, capsule := range status.Capsules {
			held += capsule.InFlight
		}
		if held > 0 {
			return fmt.Errorf("the agent is still draining, with %s still running", countOf(held, "job"))
		}
		_, err = fmt.Fprintln(a.stdout, "drained")
		return err
	})
	return command
}

func (a *app) healthCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "health",
		Short: "Check that the agent responds and is connected to NATS; exit with 69 if not",
		Example: `  fairlead health
  fairlead health --timeout 1s && echo fine
  fairlead health --nats-monitor 127.0.0.1:8222  # check a NATS server instead`,
		Args: cobra.NoArgs,
	}
	timeout := 5 * time.Second
	addDurationFlag(command, &timeout, "timeout", time.Millisecond, "how long the agent may take to answer")
	monitor := command.Flags().String("nats-monitor", "", "instead of an agent, check the NATS server with this monitoring `HOST:PORT`")
	checkAgent := a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, _ []string) error {
		ctx, cancel := context.WithTimeoutCause(ctx, timeout, errAgentTimeout)
		defer cancel()
		status, err := c.Status(ctx)
		if err != nil {
			return unavailableError(err)
		}
		if !status.Broker.Connected {
			return unavailableError(fmt.Errorf("agent %s is not healthy, because NATS is unreachable: %s", status.Agent, brokerLine(&status.Broker)))
		}
		// A draining agent counts as healthy. If a failed probe killed it, the jobs that it is waiting for would be cut
		// off.
		health := "healthy"
		if status.State == api.StateDraining {
			health = "healthy, draining"
		}
		_, err = fmt.Fprintln(a.stdout, health)
		return err
	})
	command.MarkFlagsMutuallyExclusive("socket", "nats-monitor")
	command.RunE = func(command *cobra.Command, args []string) error {
		if command.Flags().Changed("nats-monitor") {
			return a.checkNATSServer(command.Context(), *monitor, timeout)
		}
		return checkAgent(command, args)
	}
	return command
}

// checkNATSServer is the health check of a server in Fairlead's image, which has no other program.
func (a *app) checkNATSServer(ctx context.Context, monitor string, timeout time.Duration) error {
	if _, _, err := net.SplitHostPort(monitor); err != nil || strings.Contains(monitor, "/") {
		return usagef("--nats-monitor needs HOST:PORT, such as 127.0.0.1:8222")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := natsserver.CheckHealth(ctx, monitor); err != nil {
		return unavailableError(err)
	}
	_, err := fmt.Fprintln(a.stdout, "healthy")
	return err
}

func (a *app) waitCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "wait",
		Short: "Wait until the agent responds on its socket",
		Example: `  fairlead wait && fairlead work default -- ./handler
  fairlead wait --timeout 2m --socket /run/fairlead/agent.sock`,
		Args: cobra.NoArgs,
	}
	timeout := 30 * time.Second
	addDurationFlag(command, &timeout, "timeout", 0, "how long to wait; 0s waits for ever")
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, _ []string) error {
		if timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, timeout, errors.New("waited too long"))
			defer cancel()
		}
		if err := c.WaitReady(ctx); err != nil {
			return unavailableError(err)
		}
		return nil
	})
	return command
}
