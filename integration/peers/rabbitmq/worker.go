package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	consumerName = "worker"
	// flushInterval is how often the reports are written, as in Fairlead's Go worker.
	flushInterval = 20 * time.Millisecond
)

// work runs handlers until the input ends. Like a worker of Fairlead, it holds no more jobs than it has handlers.
func work(channel *amqp.Channel, queue string, handlers int) error {
	if err := channel.Qos(handlers, 0, false); err != nil {
		return err
	}
	fmt.Println("ready")
	input := bufio.NewReader(os.Stdin)
	if _, err := input.ReadString('\n'); err != nil {
		return fmt.Errorf("the benchmark did not start the worker: %w", err)
	}
	deliveries, err := channel.Consume(queue, consumerName, false, false, false, false, nil)
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(io.Discard, input)
		_ = channel.Cancel(consumerName, false) // a broken channel ends the deliveries too
	}()
	return handleAll(deliveries, handlers, os.Stdout)
}

// handleAll runs and acknowledges the deliveries, and writes a line for each to out.
func handleAll(deliveries <-chan amqp.Delivery, handlers int, out io.Writer) error {
	reports, errs := make(chan string, handlers), make([]error, handlers)
	var running sync.WaitGroup
	for i := range handlers {
		running.Go(func() {
			for delivery := range deliveries {
				report, err := handle(delivery.Body)
				errs[i] = errors.Join(errs[i], err, delivery.Ack(false))
				reports <- report
			}
		})
	}
	go func() {
		running.Wait()
		close(reports)
	}()
	buffer := bufio.NewWriter(out) // keeps its first error, which the last flush returns
	for ticks := time.Tick(flushInterval); ; {
		select {
		case <-ticks:
			_ = buffer.Flush()
		case report, ok := <-reports:
			if !ok {
				return errors.Join(append(errs, buffer.Flush())...)
			}
			_, _ = buffer.WriteString(report)
		}
	}
}

// handle sleeps for as long as the payload says, and returns the job's report.
func handle(payload []byte) (string, error) {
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
