package main

import (
	"context"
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
		Name: "TRIPS", Subjects: []string{"trips.*"},
	})
	check(err)
	_, err = stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: "invoicing", FilterSubject: "trips.finished",
	})
	check(err)
	for _, status := range []string{
		"finished", "cancelled", "finished", "finished", "finished",
	} {
		_, err := js.Publish(ctx, "trips."+status, []byte("a trip"))
		check(err)
	}
	work(ctx, "worker-1")
	work(ctx, "worker-2")
}

func work(ctx context.Context, name string) {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.Name(name))
	check(err)
	defer nc.Close()
	js, err := jetstream.New(nc)
	check(err)
	consumer, err := js.Consumer(ctx, "TRIPS", "invoicing")
	check(err)
	batch, err := consumer.Fetch(2)
	check(err)
	for msg := range batch.Messages() {
		meta, err := msg.Metadata()
		check(err)
		fmt.Println(name, "received message", meta.Sequence.Stream)
		check(msg.DoubleAck(ctx))
	}
	check(batch.Error())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
