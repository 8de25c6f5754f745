package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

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
		Name: "EXPORTS", Subjects: []string{"exports"},
	})
	check(err)
	// In production, the backoff steps would be seconds or minutes.
	const ms = time.Millisecond
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: "exporter", MaxDeliver: 5,
		BackOff: []time.Duration{200 * ms, 400 * ms, 30 * time.Second},
	})
	check(err)
	_, err = js.Publish(ctx, "exports", []byte("sales.csv"))
	check(err)

	for {
		msg, err := consumer.Next()
		check(err)
		meta, err := msg.Metadata()
		check(err)
		fmt.Printf("%s: attempt %d\n", msg.Data(), meta.NumDelivered)
		if meta.NumDelivered < 3 {
			continue // no ack, so the server redelivers
		}
		check(msg.InProgress()) // repeat this during long work
		check(msg.DoubleAck(ctx))
		break
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
