package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const maxAttempts = 10
const jobTimeout = 600 * time.Second

var errInvalid = errors.New("invalid message") // a retry cannot help
var validID = regexp.MustCompile(`^[\w-]{1,64}$`)

// Stage 4: the ID is the key, so a repeat adds no second charge.
func handle(ctx context.Context, ledger jetstream.KeyValue, data []byte) error {
	var charge struct {
		ID      string
		Cents   *int
		Seconds float64
	}
	err := json.Unmarshal(data, &charge)
	if err != nil || !validID.MatchString(charge.ID) || charge.Cents == nil {
		return errInvalid
	}
	select {
	case <-time.After(time.Duration(charge.Seconds * 1e9)): // simulates slow work
	case <-ctx.Done(): // real work must also end with ctx
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err = ledger.PutString(ctx, charge.ID, fmt.Sprint(*charge.Cents))
	return err
}

// Stage 6: in-progress acks, until the job ends or times out.
func attempt(ledger jetstream.KeyValue, msg jetstream.Msg, ackWait time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), jobTimeout)
	defer cancel()
	go func() {
		for {
			select {
			case <-time.After(ackWait / 5):
				msg.InProgress()
			case <-ctx.Done():
				return
			}
		}
	}()
	return handle(ctx, ledger, msg.Data())
}

// Stage 5: an ack, a nak with a growing delay, or a dead letter.
func process(js jetstream.JetStream, msg jetstream.Msg, work func() error) error {
	meta, err := msg.Metadata()
	if err != nil {
		return err
	}
	if meta.NumDelivered <= maxAttempts {
		if err := work(); err == nil {
			return msg.Ack()
		} else if !errors.Is(err, errInvalid) {
			log.Print("will retry: ", err)
			return msg.NakWithDelay(min(time.Second<<(meta.NumDelivered-1), time.Minute))
		}
	}
	// Each has its own subject, so a second copy replaces the first.
	subject := fmt.Sprintf("dead.CHARGES.%d.%d", meta.Sequence.Stream, meta.Timestamp.Unix())
	if _, err := js.Publish(context.Background(), subject, msg.Data()); err != nil {
		return err
	}
	log.Print("dead letter: ", subject)
	return msg.Term()
}

// Stage 2: create what is missing, and leave the rest as it is.
func serve(ctx context.Context, js jetstream.JetStream) error {
	for _, config := range []jetstream.StreamConfig{
		{Name: "CHARGES", Subjects: []string{"charges"}, Retention: jetstream.WorkQueuePolicy},
		{Name: "CHARGES_DLQ", Subjects: []string{"dead.CHARGES.>"}, MaxMsgsPerSubject: 1},
	} {
		_, err := js.CreateStream(ctx, config)
		if err != nil && !errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
			return err
		}
	}
	ledger, err := js.KeyValue(ctx, "ledger")
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		ledger, err = js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "ledger"})
	}
	if err != nil {
		return err
	}
	consumer, err := js.Consumer(ctx, "CHARGES", "billing")
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		consumer, err = js.CreateConsumer(ctx, "CHARGES", jetstream.ConsumerConfig{Durable: "billing"})
	}
	for err == nil && ctx.Err() == nil {
		var msg jetstream.Msg
		if msg, err = consumer.Next(jetstream.FetchMaxWait(2 * time.Second)); err == nil {
			ackWait := consumer.CachedInfo().Config.AckWait
			err = process(js, msg, func() error { return attempt(ledger, msg, ackWait) })
		} else if errors.Is(err, nats.ErrTimeout) {
			_, err = consumer.Info(ctx) // fails if the consumer is gone
		}
	}
	return err
}

func main() {
	// Stage 1: never stop reconnecting.
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.Name("billing"),
		nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1),
		nats.PingInterval(10*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	defer nc.Close() // sends the last ack
	js, err := jetstream.New(nc)
	if err != nil {
		log.Fatal(err)
	}
	// Stage 7: a signal ends the loop, but not the current job.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	for ctx.Err() == nil { // Stage 3: start again after an error.
		if err := serve(ctx, js); nc.IsClosed() {
			log.Fatal("the connection was closed: ", nc.LastError())
		} else if ctx.Err() == nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
	}
}
