// Package trial has what the clients of RabbitMQ and River share. They talk to "make peers-handlers" as goworker does.
package trial

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"
)

// flushInterval is how often the reports are written, as in Fairlead's Go worker.
const flushInterval = 20 * time.Millisecond

// Handle sleeps for as long as the payload says, and returns the job's report.
func Handle(payload []byte) (string, error) {
	began := time.Now()
	number, rest, _ := bytes.Cut(payload, []byte(" "))
	sleep, _, _ := bytes.Cut(rest, []byte(" "))
	micros, err := strconv.Atoi(string(sleep))
	if err != nil {
		return "", fmt.Errorf("the job is not one of a benchmark: %w", err)
	}
	time.Sleep(time.Duration(micros) * time.Microsecond)
	return fmt.Sprintln(string(number), began.UnixMicro(), time.Now().UnixMicro()), nil
}

// WriteReports writes the reports to out until the channel is closed.
func WriteReports(reports <-chan string, out io.Writer) error {
	buffer := bufio.NewWriter(out) // keeps its first error, which the last flush returns
	for ticks := time.Tick(flushInterval); ; {
		select {
		case <-ticks:
			_ = buffer.Flush()
		case report, ok := <-reports:
			if !ok {
				return buffer.Flush()
			}
			_, _ = buffer.WriteString(report)
		}
	}
}

// AwaitStart prints "ready", and waits for a line. The returned channel is closed at the end of the input.
func AwaitStart(in io.Reader, out io.Writer) (ended <-chan struct{}, err error) {
	fmt.Fprintln(out, "ready")
	input, end := bufio.NewReader(in), make(chan struct{})
	if _, err := input.ReadString('\n'); err != nil {
		return nil, fmt.Errorf("the benchmark did not start the worker: %w", err)
	}
	go func() {
		_, _ = io.Copy(io.Discard, input)
		close(end)
	}()
	return end, nil
}

// Payload returns the payload of a line of the input, and the job's number. These queues have no use for its tenant.
func Payload(line string) (payload, number string) {
	_, payload, _ = strings.Cut(line, " ")
	number, _, _ = strings.Cut(payload, " ")
	return payload, number
}

// Call prints "ready", and reads jobs up to an empty line. Then each of the callers publishes one job after another.
// For each job, Call prints its number and the Unix microseconds at which it was confirmed.
func Call(in io.Reader, out io.Writer, callers int, publish func(payload string) error) error {
	fmt.Fprintln(out, "ready")
	var jobs []string
	lines := bufio.NewScanner(in)
	for lines.Scan() && lines.Text() != "" {
		jobs = append(jobs, lines.Text())
	}
	reports, errs := make(chan string, len(jobs)), make([]error, callers)
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			for i := caller; i < len(jobs) && errs[caller] == nil; i += callers {
				payload, number := Payload(jobs[i])
				if errs[caller] = publish(payload); errs[caller] == nil {
					reports <- fmt.Sprintln(number, time.Now().UnixMicro())
				}
			}
		})
	}
	go func() {
		running.Wait()
		close(reports)
	}()
	err := WriteReports(reports, out)
	return errors.Join(append(errs, err, lines.Err())...)
}
