package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/client"
)

// socketResolver returns the path of the agent's socket that the flags and the environment select. An empty path makes
// the client search for the socket each time it connects. An invalid address is a usage error.
type socketResolver func() (path string, err error)

// addSocketFlag adds --socket, and returns a resolver for the agent's app socket. The order of precedence is --socket,
// FAIRLEAD_SOCKET, the default path, and a running dev agent.
func (a *app) addSocketFlag(command *cobra.Command) socketResolver {
	address := command.Flags().String("socket", "", "socket of the agent: a path or unix:///path (default: $FAIRLEAD_SOCKET, else "+client.DefaultSocket+", else the socket of your \"fairlead run --dev\" agent)")
	return func() (string, error) { return a.socketPath(*address, "FAIRLEAD_SOCKET", "") }
}

func defaultSocketMissing() bool {
	_, err := os.Stat(client.DefaultSocket)
	return errors.Is(err, fs.ErrNotExist)
}

// addAdminFlag adds --admin-socket and --socket, and returns a resolver for the agent's admin socket. The order of
// precedence is --admin-socket, FAIRLEAD_ADMIN_SOCKET, and admin.sock in the folder of the app socket.
func (a *app) addAdminFlag(command *cobra.Command) socketResolver {
	appSocket := a.addSocketFlag(command)
	address := command.Flags().String("admin-socket", "", "admin socket of the agent (default: $FAIRLEAD_ADMIN_SOCKET, else admin.sock in the same folder as the agent's main socket)")
	return func() (string, error) {
		if path, err := a.socketPath(*address, "FAIRLEAD_ADMIN_SOCKET", ""); path != "" || err != nil {
			return path, err
		}
		path, err := appSocket()
		path = client.New(path).Socket()
		admin := filepath.Join(filepath.Dir(path), "admin.sock")
		if _, missing := os.Stat(admin); err == nil && errors.Is(missing, fs.ErrNotExist) {
			if _, err := os.Stat(path); err == nil {
				return "", unavailableError(fmt.Errorf("there is no admin socket next to %s: give the admin socket's path with --admin-socket or FAIRLEAD_ADMIN_SOCKET", path))
			}
		}
		return admin, err
	}
}

// socketPath parses address as a socket's path. If address is empty, it uses the named environment variable instead. If
// that is empty too, it returns fallback.
func (a *app) socketPath(address, variable, fallback string) (string, error) {
	if address == "" {
		address, _ = a.lookup(variable)
	}
	if address == "" {
		return fallback, nil
	}
	path, err := client.ParseSocket(address)
	if err != nil {
		return "", usageError(err)
	}
	return path, nil
}

// withClient returns a cobra RunE function that creates a client for the resolved socket, calls body, and closes the
// client.
func (s socketResolver) withClient(body func(ctx context.Context, c *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		path, err := s()
		if err != nil {
			return err
		}
		c := client.New(path)
		defer c.Close()
		if command.Flags().Lookup("admin-socket") != nil {
			c.SetUser(printable(loginName()))
		}
		return body(command.Context(), c, args)
	}
}

// loginName returns the name of the person who runs the command. Under sudo, that is the user who called sudo.
func loginName() string {
	if name := cmp.Or(os.Getenv("SUDO_USER"), os.Getenv("USER"), os.Getenv("LOGNAME")); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return fmt.Sprint("uid ", os.Getuid())
}

// requestTimeout is the timeout for requests that an agent normally answers at once. It keeps scripts from hanging on a
// frozen agent.
const requestTimeout = 30 * time.Second

var errAgentTimeout = unavailableError(errors.New("the agent does not answer"))

// setQuery makes command call query with a client of the agent, under requestTimeout, and print the result. It adds the
// -o flag, which selects between JSON and the output of printText.
func setQuery[T any](a *app, command *cobra.Command, s socketResolver, query func(ctx context.Context, c *client.Client, args []string) (T, error), printText func(io.Writer, T)) {
	output := addOutputFlag(command, "table", "json")
	command.RunE = s.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
		defer cancel()
		result, err := query(ctx, c, args)
		if err != nil {
			return err
		}
		return printResult(a, output, result, printText)
	})
}

// completeQueue returns a shell completion function that offers the agent's queue names for the first argument.
func completeQueue(s socketResolver) cobra.CompletionFunc {
	return func(command *cobra.Command, args []string, _ string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
		if len(args) == 0 {
			_ = s.withClient(func(ctx context.Context, c *client.Client, _ []string) error {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				list, err := c.Queues(ctx)
				if err == nil {
					for _, q := range list.Queues {
						names = append(names, q.Name)
					}
				}
				return err
			})(command, args)
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
