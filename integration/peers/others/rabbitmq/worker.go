package main

import (
	"errors"
	"io"
	"os"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/fairlead/fairlead/integration/peers/others/trial"
)

const consumerName = "worker"

// work runs handlers until the input ends. It holds up to prefetch jobs.
func work(channel *amqp.Channel, queue string, handlers, prefetch int) error {
	if err := channel.Qos(prefetch, 0, false); err != nil {
		return err
	}
	ended, err := trial.AwaitStart(os.Stdin, os.Stdout)
	if err != nil {
		return err
	}
	deliveries, err := channel.Consume(queue, consumerName, false, false, false, false, nil)
	if err != nil {
		return err
	}
	go func() {
		<-ended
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
				report, err := trial.Handle(delivery.Body)
				errs[i] = errors.Join(errs[i], err, delivery.Ack(false))
				reports <- report
			}
		})
	}
	go func() {
		running.Wait()
		close(reports)
	}()
	err := trial.WriteReports(reports, out)
	return errors.Join(append(errs, err)...)
}
