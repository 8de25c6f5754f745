// Performs the experiment that its argument names with nats.go. Each result is a line that begins with "=".
package main

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

var ctx, server = context.Background(), os.Getenv("SERVER")

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(server, append(options, nats.UserInfo(os.Getenv("NATS_USER"), os.Getenv("NATS_PASSWORD")))...)
}

func openJetStream() jetstream.JetStream { return must(jetstream.New(must(connect()))) }

func getConsumer() jetstream.Consumer { return must(openJetStream().Consumer(ctx, "JOBS", "pull")) }

func ignore(jetstream.Msg) {}

func main() {
	switch os.Args[1] {
	case "reconnect":
		must(connect(nats.ReconnectWait(time.Millisecond), nats.ReconnectJitter(0, 0),
			nats.ClosedHandler(func(*nats.Conn) { os.Exit(0) })))
		fmt.Println("= ready")
	case "first_connect":
		if _, err := connect(); err != nil {
			fmt.Println("= error")
		} else {
			fmt.Println("= connected")
		}
	case "url_login":
		nats.Connect(strings.Replace(server, "//", "//ann:secret@", 1))
	case "pending":
		nc := must(connect(nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})))
		callback, sync := must(nc.Subscribe("flood", func(*nats.Msg) { select {} })), must(nc.SubscribeSync("flood"))
		nc.Subscribe("sync", func(msg *nats.Msg) {
			msg.Respond(nil)
			if len(msg.Data) > 0 {
				first, _, _ := callback.Pending()
				second, _, _ := sync.Pending()
				fmt.Printf("= %d %d\n", first, second)
			}
		})
	case "request_timeout":
		if reflect.TypeOf((*nats.Conn).Request).In(3) == reflect.TypeOf(time.Second) {
			fmt.Println("= you pass it")
		}
	case "auto_ack":
		nc, received := must(connect()), make(chan bool)
		js, handle := must(jetstream.New(nc)), func(jetstream.Msg) { received <- true }
		must(must(js.Consumer(ctx, "JOBS", "pull")).Consume(handle))
		must(must(js.PushConsumer(ctx, "JOBS", "push")).Consume(handle))
		must(must(nc.JetStream()).Subscribe("jobs", func(*nats.Msg) { received <- true }, nats.Bind("JOBS", "older")))
		for range 6 {
			<-received
		}
		nc.Flush()
		fmt.Println("= pull\n= push\n= older")
		return
	case "drain":
		nc, started, finished := must(connect()), make(chan bool), atomic.Bool{}
		nc.Subscribe("work", func(*nats.Msg) {
			started <- true
			time.Sleep(3 * time.Second)
			finished.Store(true)
		})
		nc.Publish("work", nil)
		<-started
		must(0, nc.Drain())
		fmt.Println("=", map[bool]string{true: "yes", false: "no"}[finished.Load()])
	case "ack_wait":
		must(openJetStream().CreateConsumer(ctx, "JOBS", jetstream.ConsumerConfig{Durable: "number", AckWait: 5000}))
		return
	case "consume":
		must(getConsumer().Consume(ignore))

	// The options that remedies name.
	case "prefetch":
		must(getConsumer().Consume(ignore, jetstream.PullMaxMessages(7)))
	case "pull_too_small":
		must(getConsumer().Consume(ignore, jetstream.PullMaxBytes(7000)))
		must(getConsumer().FetchBytes(8000))
	case "redelivered":
		msg := must(getConsumer().Next())
		msg.InProgress()
	case "nak":
		msg := must(getConsumer().Next())
		msg.NakWithDelay(7 * time.Second)
	case "duplicate":
		must(openJetStream().Publish(ctx, "jobs", nil, jetstream.WithMsgID("seven")))
		must(must(must(connect()).JetStream()).Publish("jobs", nil, nats.MsgId("seven")))
		return
	case "no_echo":
		must(connect())
		must(connect(nats.NoEcho()))
	default:
		panic("no such experiment")
	}
	time.Sleep(time.Hour)
}
