// The service for the challenge "Notifications". README.md has the contract.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// prepare creates the service's storage, and subscribes to its requests.
func prepare(nc *nats.Conn, js jetstream.JetStream) error {
	// your code here
	return nil
}

// notify notifies the recipients of one event, which is JSON.
func notify(nc *nats.Conn, js jetstream.JetStream, event []byte) error {
	log.Printf("received %s", event)
	// your code here
	return nil
}

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond))
	check(err)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(2*time.Second))
	check(err)
	check(prepare(nc, js))
	consumer, err := js.Consumer(context.Background(), "EVENTS", "notifier")
	check(err)
	for {
		msg, err := consumer.Next(jetstream.FetchMaxWait(2 * time.Second))
		if err != nil { // no message, or no leader at the moment
			time.Sleep(50 * time.Millisecond)
		} else if err := notify(nc, js, msg.Data()); err != nil {
			log.Print("will try again: ", err)
			msg.NakWithDelay(300 * time.Millisecond)
		} else {
			msg.Ack()
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
