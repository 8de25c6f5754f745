// The checkout service for the challenge "E-commerce". README.md has the contract.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// call sends a request to the stock or payment service, and returns whether it succeeded.
func call(nc *nats.Conn, subject string, request map[string]any) (bool, error) {
	data, err := json.Marshal(request)
	if err != nil {
		return false, err
	}
	msg, err := nc.Request(subject, data, time.Second)
	if err != nil {
		return false, err
	}
	var reply struct{ OK bool }
	err = json.Unmarshal(msg.Data, &reply)
	return reply.OK, err
}

// checkOut processes one order, which is JSON.
func checkOut(nc *nats.Conn, js jetstream.JetStream, order []byte) error {
	log.Printf("received %s", order)
	// your code here
	return nil
}

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond))
	check(err)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(2*time.Second))
	check(err)
	consumer, err := js.Consumer(context.Background(), "ORDERS", "checkout")
	check(err)
	for {
		msg, err := consumer.Next(jetstream.FetchMaxWait(2 * time.Second))
		if err != nil { // no message, or no leader at the moment
			time.Sleep(50 * time.Millisecond)
		} else if err := checkOut(nc, js, msg.Data()); err != nil {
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
