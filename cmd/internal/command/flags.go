package command

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// choiceFlag is a flag that accepts one of a fixed list of values. The first value is the default.
type choiceFlag struct {
	value  string
	values []string
}

func addChoiceFlag(command *cobra.Command, name, short string, values ...string) *choiceFlag {
	f := &choiceFlag{values[0], values}
	command.Flags().VarP(f, name, short, "one of "+strings.Join(values, ", "))
	_ = command.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	return f
}

// addOutputFlag adds --output (-o), which selects one of the output formats in values. The first is the default.
func addOutputFlag(command *cobra.Command, values ...string) *choiceFlag {
	return addChoiceFlag(command, "output", "o", values...)
}

// String implements pflag.Value, together with Type and Set.
func (f *choiceFlag) String() string { return f.value }
func (f *choiceFlag) Type() string   { return "string" }
func (f *choiceFlag) Set(s string) error {
	i, err := parse.Name(s, f.values)
	if err != nil {
		return errors.New("the value must be one of " + strings.Join(f.values, ", "))
	}
	f.value = f.values[i]
	return nil
}

// numberFlag is a flag that accepts an integer from 1 to limit.
type numberFlag struct{ value, limit int }

func addNumberFlag(command *cobra.Command, name string, value, limit int, usage string) *int {
	f := &numberFlag{value, limit}
	command.Flags().Var(f, name, usage)
	return &f.value
}

func (f *numberFlag) String() string {
	if f.value == math.MaxInt {
		return "" // unlimited, so the help shows no default
	}
	return strconv.Itoa(f.value)
}

func (f *numberFlag) Type() string { return "int" }
func (f *numberFlag) Set(s string) error {
	n, err := parse.Int(s)
	switch {
	case err == nil && 1 <= n && n <= int64(f.limit):
		f.value = int(n)
		return nil
	case parse.Cause(err) != "":
		return err
	case f.limit == math.MaxInt:
		return errors.New("the value must be 1 or more")
	}
	return fmt.Errorf("the value must be from 1 to %d", f.limit)
}

// numbersFlag is a flag that accepts a comma-separated list of integers. Repeating the flag extends the list.
type numbersFlag struct {
	values *[]int
	given  bool // true once the default has been replaced
}

func addNumbersFlag(command *cobra.Command, values *[]int, name string, defaults []int, usage string) {
	*values = defaults
	command.Flags().Var(&numbersFlag{values: values}, name, usage)
}

func (f *numbersFlag) Type() string   { return "ints" }
func (f *numbersFlag) String() string { return strings.ReplaceAll(fmt.Sprint(*f.values), " ", ",") }
func (f *numbersFlag) Set(s string) error {
	if !f.given {
		*f.values, f.given = nil, true
	}
	for item := range strings.SplitSeq(s, ",") {
		n, err := parse.Int(item)
		if err != nil {
			return err
		}
		*f.values = append(*f.values, int(n))
	}
	return nil
}

// uint64Flag is a flag that holds a uint64, which it parses with read.
type uint64Flag struct {
	value *uint64
	read  func(string) (uint64, error)
}

func (f uint64Flag) Type() string   { return "uint" }
func (f uint64Flag) String() string { return strconv.FormatUint(*f.value, 10) }
func (f uint64Flag) Set(s string) (err error) {
	*f.value, err = f.read(s)
	return err
}

// parseAmount parses a non-negative integer.
func parseAmount(s string) (uint64, error) {
	n, err := parse.Int(s)
	if n < 0 {
		return 0, parse.ErrRange
	}
	return uint64(n), err
}

// boolFlag wraps a pflag boolean so that it also accepts yes, no, on and off.
type boolFlag struct{ pflag.Value }

func (f boolFlag) IsBoolFlag() bool { return true }
func (f boolFlag) Set(s string) error {
	on, err := parse.Switch(s)
	if err != nil {
		return err
	}
	return f.Value.Set(strconv.FormatBool(on))
}

// acceptBooleanWords makes every boolean flag of command and its subcommands accept yes, no, on and off.
func acceptBooleanWords(command *cobra.Command) {
	for _, child := range command.Commands() {
		acceptBooleanWords(child)
	}
	command.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = boolFlag{f.Value}
		}
	})
}

// showPlainSwitches makes the help print --help, where pflag would print --help[=true|false]. It acts when the help is
// printed, because cobra adds --help and --version only when a command runs.
func showPlainSwitches(root *cobra.Command) {
	printUsage := root.UsageFunc()
	root.SetUsageFunc(func(command *cobra.Command) error {
		command.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				f.Value = struct{ pflag.Value }{f.Value} // hides the method IsBoolFlag
			}
		})
		return printUsage(command)
	})
}

// anyDelay is the minimum of a --delay. A negative delay, as from a date that has passed, means no wait.
const anyDelay time.Duration = -1 << 63

// durationFlag is a flag that accepts a duration of at least minimum.
type durationFlag struct {
	value   *time.Duration
	minimum time.Duration
}

func addDurationFlag(command *cobra.Command, value *time.Duration, name string, minimum time.Duration, usage string) {
	command.Flags().Var(&durationFlag{value, minimum}, name, usage)
}

func (f *durationFlag) Type() string { return "duration" }
func (f *durationFlag) String() string {
	if f.value == nil || *f.value == 0 {
		return "" // so that the help shows no default
	}
	return f.value.String()
}

func (f *durationFlag) Set(s string) error {
	d, err := parse.Duration(s)
	if err != nil {
		return errors.New(cmp.Or(parse.Cause(err), "write a number with a unit, such as 30s or 5m"))
	}
	if d < f.minimum {
		return fmt.Errorf("the value must be %s or more", f.minimum)
	}
	*f.value = d
	return nil
}

// addKeyFlag adds --key, which selects a tenant, and returns a function that reads it. That function returns nil if the
// flag was not given. An empty key selects the jobs without a tenant.
func addKeyFlag(command *cobra.Command) (key func() *string) {
	value := command.Flags().String("key", "", "only this tenant; '' selects the jobs without a tenant")
	return func() *string {
		if command.Flags().Changed("key") {
			return value
		}
		return nil
	}
}

// acceptTenantFlag makes --tenant an alias of --key, in command and all its subcommands that have --key.
func acceptTenantFlag(command *cobra.Command) {
	for _, child := range command.Commands() {
		acceptTenantFlag(child)
	}
	key := command.Flags().Lookup("key")
	if key == nil {
		return
	}
	key.Usage += " (also --tenant)"
	command.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "tenant" {
			return "key"
		}
		return pflag.NormalizedName(name)
	})
}

// addKindFlag adds --kind, which filters jobs by their kind. It rejects an empty value, which is probably an unset
// shell variable and would select every kind.
func addKindFlag(command *cobra.Command, kind *string) {
	command.Flags().Func("kind", "only jobs of this `kind`", func(value string) error {
		if *kind = strings.TrimSpace(value); *kind == "" {
			return errors.New("give the kind that the jobs were published with, or leave the flag out")
		}
		return nil
	})
}
