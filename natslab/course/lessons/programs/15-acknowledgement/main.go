package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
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
		Name: "REFUNDS", Subjects: []string{"refunds"},
	})
	check(err)
	config := jetstream.ConsumerConfig{Durable: "payout"}
	consumer, err := stream.CreateConsumer(ctx, config)
	check(err)
	for _, amount := range []string{"lots", "5000", "25"} {
		_, err := js.Publish(ctx, "refunds", []byte(amount))
		check(err)
	}

	balance := uint64(100)
	batch, err := consumer.Fetch(3)
	check(err)
	for msg := range batch.Messages() {
		amount, err := strconv.ParseUint(string(msg.Data()), 10, 64)
		if err != nil {
			check(msg.Term()) // a retry cannot help
		} else if amount > balance {
			check(msg.NakWithDelay(time.Hour)) // a retry may succeed later
		} else {
			balance -= amount
			check(msg.DoubleAck(ctx)) // only after the work is done
		}
	}
	check(batch.Error())

	info, err := consumer.Info(ctx)
	check(err)
	fmt.Printf("balance: %d, ack pending: %d\n", balance, info.NumAckPending)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
