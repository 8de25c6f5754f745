// A worker for the challenge "Work queue". README.md has the contract.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// handle processes one job.
func handle(js jetstream.JetStream, msg jetstream.Msg) error {
	log.Printf("received %q", msg.Data())
	// your code here
	return nil
}

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond))
	check(err)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(2*time.Second))
	check(err)
	consumer, err := js.Consumer(context.Background(), "JOBS", "workers")
	check(err)
	for {
		msg, err := consumer.Next(jetstream.FetchMaxWait(2 * time.Second))
		if err != nil { // no message, or no leader at the moment
			time.Sleep(50 * time.Millisecond)
		} else if err := handle(js, msg); err != nil {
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
