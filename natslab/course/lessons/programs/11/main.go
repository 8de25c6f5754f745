package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"))
	check(err)
	defer nc.Close()
	js, err := jetstream.New(nc)
	check(err)
	ctx := context.Background()

	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "PARCELS", Subjects: []string{"parcels.>"},
		MaxMsgs: 2, Discard: jetstream.DiscardNew,
	})
	check(err)

	for _, parcel := range []string{"parcel 1", "parcel 2", "parcel 3"} {
		ack, err := js.Publish(ctx, "parcels.sent", []byte(parcel))
		var rejection *jetstream.APIError
		if errors.As(err, &rejection) {
			fmt.Println(parcel, "was rejected:", rejection.Description)
			continue
		}
		check(err)
		fmt.Println(parcel, "is stored with sequence number", ack.Sequence)
	}

	msg, err := stream.GetMsg(ctx, 2)
	check(err)
	fmt.Println("message 2 is", string(msg.Data))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
