package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/pprof"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/bench"
)

// benchOutput collects the results of a benchmark run, and writes them to stdout and to the files that the flags name.
type benchOutput struct {
	format                          *choiceFlag
	svg, json, compare, cpu, memory string // file paths; "" if the flag was not given
	report, earlier                 bench.Report
}

func addBenchOutput(command *cobra.Command) *benchOutput {
	o := &benchOutput{format: addOutputFlag(command, "text", "table", "json")}
	flags := command.Flags()
	flags.StringVar(&o.svg, "svg", "", "draw a chart into this file")
	flags.StringVar(&o.json, "json", "", "write all rounds into this file")
	flags.StringVar(&o.compare, "compare", "", "compare with a file that an earlier run wrote with --json")
	flags.StringVar(&o.cpu, "cpuprofile", "", "write a CPU profile of the publishers and handlers into this file")
	flags.StringVar(&o.memory, "memprofile", "", "write an allocation profile of the publishers and handlers into this file")
	return o
}

// begin loads the --compare report and, for text output, writes the header to w. It runs before the benchmarks, so that
// a wrong path does not waste a whole run.
func (o *benchOutput) begin(w io.Writer, disk bench.Disk) error {
	o.report.Disk = disk
	if o.compare != "" {
		data, err := os.ReadFile(o.compare)
		if err == nil {
			o.earlier, err = bench.ParseReport(data)
		}
		if err == nil {
			err = o.report.CheckComparable(o.earlier)
		}
		if err != nil {
			return fmt.Errorf("the --compare file %s cannot be used: %w", o.compare, err)
		}
	}
	if o.format.value != "text" {
		return nil
	}
	return bench.WriteHeader(w, disk)
}

// add records a result. For text output, it also prints the result to w at once.
func (o *benchOutput) add(w io.Writer, r bench.Result) (err error) {
	o.report.Results = append(o.report.Results, r)
	if o.format.value == "text" {
		_, err = fmt.Fprintln(w, r)
	}
	return err
}

// withCPUProfile calls body. If --cpuprofile was given, it writes a CPU profile of the call to that file.
func (o *benchOutput) withCPUProfile(body func() error) error {
	if o.cpu == "" {
		return body()
	}
	return writeBenchFile(o.cpu, func(w io.Writer) error {
		if err := pprof.StartCPUProfile(w); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		return body()
	})
}

// finish writes the requested files, and prints the final report to w. It attempts every output even if one fails, and
// joins the errors.
func (o *benchOutput) finish(w io.Writer) error {
	o.report.Compared = o.report.Compare(o.earlier)
	return errors.Join(
		writeBenchFile(o.json, func(w io.Writer) error { return writeJSON(w, o.report, "  ") }),
		writeBenchFile(o.svg, func(w io.Writer) error {
			_, err := io.WriteString(w, o.report.SVG())
			return err
		}),
		writeBenchFile(o.memory, func(w io.Writer) error {
			runtime.GC() // the profile only covers allocations up to the last collection
			return pprof.Lookup("allocs").WriteTo(w, 0)
		}),
		o.print(w),
	)
}

func (o *benchOutput) print(w io.Writer) error {
	text := ""
	switch o.format.value {
	case "json":
		return writeJSON(w, o.report, "  ")
	case "table":
		text = o.report.Markdown()
	}
	if o.compare != "" {
		text += "\n" + o.report.Changes()
	}
	_, err := io.WriteString(w, text)
	return err
}

// writeBenchFile creates the file at path and passes it to write. It does nothing if path is empty.
func writeBenchFile(path string, write func(io.Writer) error) error {
	if path == "" {
		return nil
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}
