package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"))
	check(err)
	defer nc.Close()

	// Subscribe first: the server keeps nothing for later subscribers.
	sub, err := nc.SubscribeSync("greetings.en")
	check(err)
	check(nc.Publish("greetings.en", []byte("hello from Go")))

	msg, err := sub.NextMsg(5 * time.Second)
	check(err)
	fmt.Println(msg.Subject, string(msg.Data))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
