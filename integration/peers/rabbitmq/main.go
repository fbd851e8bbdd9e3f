// Rabbitmq is the client of RabbitMQ's quorum queue in "make peers". It is a separate module, so that Fairlead does not
// depend on RabbitMQ's library.
//
//	rabbitmq -url URL -queue NAME declare             creates the queue, with up to three replicas
//	rabbitmq -url URL -queue NAME send                publishes its input, like "goworker send"
//	rabbitmq -url URL -queue NAME -handlers N work    works like goworker, with a prefetch of N
//	rabbitmq -url URL -queue NAME delete              deletes the queue, and prints how many jobs it had
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

func main() {
	url := flag.String("url", "", "the server")
	queue := flag.String("queue", "", "the queue's name")
	handlers := flag.Int("handlers", 1, "how many jobs run at once")
	flag.Parse()
	if *url == "" || *queue == "" {
		log.Fatal("give -url and -queue")
	}
	if err := run(*url, *queue, flag.Arg(0), *handlers); err != nil {
		log.Fatal(err)
	}
}

func run(url, queue, mode string, handlers int) (err error) {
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
	case "work":
		return work(channel, queue, handlers)
	case "delete":
		left, err := channel.QueueDelete(queue, false, false, false)
		fmt.Println(left)
		return err
	default:
		return fmt.Errorf("there is no mode %q: use declare, send, work or delete", mode)
	}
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
		_, payload, _ := strings.Cut(lines.Text(), " ") // the queue has no tenants
		began := time.Now()
		confirmation, err := channel.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(payload)})
		if err != nil {
			return err
		}
		confirmations = append(confirmations, confirmation)
		number, _, _ := strings.Cut(payload, " ")
		fmt.Println(number, began.UnixMicro())
	}
	for _, confirmation := range confirmations {
		if !confirmation.Wait() {
			return errors.New("the server did not store a job")
		}
	}
	return lines.Err()
}
