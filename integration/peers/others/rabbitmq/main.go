// Rabbitmq is the client of RabbitMQ's quorum queue in "make peers-handlers".
//
//	rabbitmq -url URL -queue NAME declare                      creates the queue, with up to three replicas
//	rabbitmq -url URL -queue NAME send                         publishes its input, like "goworker send"
//	rabbitmq -url URL -queue NAME -count N call                publishes its input with N callers, like "goworker call"
//	rabbitmq -url URL -queue NAME -count N -prefetch P work    works like goworker, with a prefetch of P for each of N handlers
//	rabbitmq -url URL -queue NAME delete                       deletes the queue, and prints how many jobs it had
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/fairlead/fairlead/integration/peers/others/trial"
)

func main() {
	url := flag.String("url", "", "the server")
	queue := flag.String("queue", "", "the queue's name")
	count := flag.Int("count", 1, "how many handlers or callers run at once")
	prefetch := flag.Int("prefetch", 1, "how many jobs a worker holds for each handler")
	flag.Parse()
	if *url == "" || *queue == "" {
		log.Fatal("give -url and -queue")
	}
	if err := run(*url, *queue, flag.Arg(0), *count, *prefetch); err != nil {
		log.Fatal(err)
	}
}

func run(url, queue, mode string, count, prefetch int) (err error) {
	connection, err := amqp.Dial(url)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, connection.Close()) }()
	channel, err := connection.Channel()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, channel.Close()) }() // the server first applies the channel's acks
	switch mode {
	case "declare":
		_, err := channel.QueueDeclare(queue, true, false, false, false, amqp.Table{amqp.QueueTypeArg: amqp.QueueTypeQuorum})
		return err
	case "send":
		return send(channel, queue)
	case "call":
		return call(channel, queue, count)
	case "work":
		return work(channel, queue, count, count*prefetch)
	case "delete":
		left, err := channel.QueueDelete(queue, false, false, false)
		fmt.Println(left)
		return err
	default:
		return fmt.Errorf("there is no mode %q: use declare, send, call, work or delete", mode)
	}
}

var errNotStored = errors.New("the server did not store a job")

func publish(channel *amqp.Channel, queue, payload string) (*amqp.DeferredConfirmation, error) {
	return channel.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(payload)})
}

// call publishes the input with callers that share the channel. Each waits for the confirmation of its job.
func call(channel *amqp.Channel, queue string, callers int) error {
	if err := channel.Confirm(false); err != nil {
		return err
	}
	return trial.Call(os.Stdin, os.Stdout, callers, func(payload string) error {
		confirmation, err := publish(channel, queue, payload)
		if err == nil && !confirmation.Wait() {
			return errNotStored
		}
		return err
	})
}

// send publishes each line of the input without waiting for earlier ones. It returns when all are confirmed.
func send(channel *amqp.Channel, queue string) error {
	if err := channel.Confirm(false); err != nil {
		return err
	}
	fmt.Println("ready")
	var confirmations []*amqp.DeferredConfirmation
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		payload, number := trial.Payload(lines.Text())
		began := time.Now()
		confirmation, err := publish(channel, queue, payload)
		if err != nil {
			return err
		}
		confirmations = append(confirmations, confirmation)
		fmt.Println(number, began.UnixMicro())
	}
	for _, confirmation := range confirmations {
		if !confirmation.Wait() {
			return errNotStored
		}
	}
	return lines.Err()
}
