// The service for the challenge "Financial ledger". README.md has the contract.
package main

import (
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

type object = map[string]any

// Ledger is the state of the accounts. Its methods are called one at a time.
type Ledger struct {
	js       jetstream.JetStream
	balances map[string]int
}

// transfer returns the reply to a transfer. JetStream's error codes for a failed expectation are 10071 and 10164.
func (l *Ledger) transfer(data []byte) (object, error) {
	// your code here
	return object{"status": "rejected"}, nil
}

// balance returns the reply to a balance request.
func (l *Ledger) balance(data []byte) (object, error) {
	var request struct{ Account string }
	if err := json.Unmarshal(data, &request); err != nil {
		return nil, err
	}
	// your code here
	return object{"balance": l.balances[request.Account]}, nil
}

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond))
	check(err)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(time.Second))
	check(err)
	ledger := Ledger{js: js, balances: map[string]int{}}
	_, err = nc.QueueSubscribe("ledger.*", "ledger", func(msg *nats.Msg) {
		method := ledger.balance
		if msg.Subject == "ledger.transfer" {
			method = ledger.transfer
		}
		reply, err := method(msg.Data)
		if err != nil {
			log.Print("no reply, so the client will try again: ", err)
			return
		}
		data, err := json.Marshal(reply)
		check(err)
		msg.Respond(data)
	})
	check(err)
	select {}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
