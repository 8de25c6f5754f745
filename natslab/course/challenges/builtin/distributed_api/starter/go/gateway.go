// The gateway for the challenge "Distributed API". README.md has the contract.
package main

import (
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
)

const errorHeader = "Nats-Service-Error-Code"

func replyError(msg *nats.Msg, code string) {
	msg.RespondMsg(&nats.Msg{Header: nats.Header{errorHeader: {code}}})
}

// receive handles a request. nats.go calls it for one message at a time.
func receive(nc *nats.Conn, msg *nats.Msg) {
	// your code here
	replyError(msg, "503")
}

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond))
	check(err)
	stopping := make(chan os.Signal, 1)
	signal.Notify(stopping, syscall.SIGTERM, os.Interrupt)
	_, err = nc.QueueSubscribe("api.product", "gateway", func(msg *nats.Msg) { receive(nc, msg) })
	check(err)
	<-stopping
	// your code here
	closed := nc.StatusChanged(nats.CLOSED)
	check(nc.Drain()) // returns at once
	<-closed
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
