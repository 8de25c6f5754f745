// A forwarder for the challenge "Throughput". README.md has the contract.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// forward receives the readings in order.
func forward(cloud jetstream.JetStream, msg jetstream.Msg) error {
	log.Printf("received %.80s", msg.Data())
	// your code here
	return nil
}

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond))
	check(err)
	cloud, err := jetstream.NewWithDomain(nc, "cloud", jetstream.WithDefaultTimeout(2*time.Second))
	check(err)
	js, err := jetstream.New(nc)
	check(err)
	stream, err := js.StreamNameBySubject(context.Background(), "readings.*")
	check(err)
	readings, err := js.OrderedConsumer(context.Background(), stream, jetstream.OrderedConsumerConfig{})
	check(err)
	_, err = readings.Consume(func(msg jetstream.Msg) { check(forward(cloud, msg)) })
	check(err)
	select {}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
