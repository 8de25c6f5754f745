package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"))
	check(err)
	defer nc.Close()

	sub, err := nc.SubscribeSync("parcels.*.delivered")
	check(err)
	check(nc.Publish("parcels.eu.delivered", []byte("parcel 1")))
	check(nc.Publish("parcels.eu.returned", []byte("parcel 2"))) // no match
	check(nc.Publish("parcels.us.delivered", []byte("parcel 3")))

	for i := 0; i < 2; i++ {
		msg, err := sub.NextMsg(5 * time.Second)
		check(err)
		region := strings.Split(msg.Subject, ".")[1]
		fmt.Printf("%s was delivered in %s\n", msg.Data, region)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
