// The setup and the failover for the challenge "Cross-region replication". README.md has the contract.
package main

import (
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

var regions = []string{"east", "west"}

// setUp creates the streams, unless they exist.
func setUp(js jetstream.JetStream) error {
	log.Printf("setting up")
	// your code here
	return nil
}

// failOver makes the surviving region accept the orders of the lost one.
func failOver(js jetstream.JetStream, lost string) error {
	log.Printf("failing over from %s", lost)
	// your code here
	return nil
}

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond))
	check(err)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(3*time.Second))
	check(err)
	_, err = nc.Subscribe("regions.*", func(msg *nats.Msg) {
		var err error
		switch msg.Subject {
		case "regions.setup":
			err = setUp(js)
		case "regions.failover":
			var request struct{ Lost string }
			if err = json.Unmarshal(msg.Data, &request); err == nil {
				err = failOver(js, request.Lost)
			}
		}
		reply := []byte("{}")
		if err != nil {
			reply, _ = json.Marshal(map[string]string{"error": err.Error()})
		}
		msg.Respond(reply)
	})
	check(err)
	select {}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
