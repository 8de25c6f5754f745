package main

import (
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/nats-io/nats.go"
)

func main() {
	stopping, closed := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(stopping, syscall.SIGTERM, os.Interrupt)
	nc, err := nats.Connect(os.Getenv("NATS_URL"),
		nats.UserInfo(os.Getenv("NATS_USER"), os.Getenv("NATS_PASSWORD")),
		nats.MaxReconnects(-1),
		nats.ClosedHandler(func(*nats.Conn) { close(closed) }))
	if err != nil {
		log.Fatal(err)
	}

	_, err = nc.QueueSubscribe("greet", "greeters", func(msg *nats.Msg) {
		reply := &nats.Msg{Header: nats.Header{"Worker": {"go"}}}
		reply.Data = append([]byte("Hello, "), msg.Data...)
		if err := msg.RespondMsg(reply); err != nil {
			log.Print(err)
		}
	})
	if err != nil {
		log.Fatal(err)
	}

	<-stopping
	if err := nc.Drain(); err != nil {
		log.Fatal(err)
	}
	<-closed // Drain returns before it has finished
}
