package main

import (
	"errors"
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

	_, err = nc.QueueSubscribe("math.add", "adders", func(msg *nats.Msg) {
		var left, right int
		fmt.Sscanf(string(msg.Data), "%d+%d", &left, &right)
		msg.Respond(fmt.Append(nil, left+right))
	})
	check(err)
	reply, err := nc.Request("math.add", []byte("19+23"), 5*time.Second)
	check(err)
	fmt.Println(string(reply.Data))

	_, err = nc.Request("math.divide", []byte("1/0"), 5*time.Second)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		fmt.Println("no responders") // nothing was done
	case errors.Is(err, nats.ErrTimeout):
		fmt.Println("timeout") // the work may have been done
	default:
		check(err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
