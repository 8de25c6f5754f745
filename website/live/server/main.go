// Command server is the unchanged nats-server for a Web Worker, which has no sockets, arguments or signals.
//
// The worker passes it messages (op, number, value), and takes such messages back:
//
//	in:   start (arguments), listen and unlisten (a port of the Python worker), dial (connection, port),
//	      terminate, interrupt, lame duck, reload
//	out:  port (on which it will listen), accept (connection, port)
//	both: data (connection, bytes), credit (connection, bytes that were read), close (connection)
package main

import (
	"flag"
	"os"
	"syscall/js"

	"github.com/nats-io/nats-server/v2/server"
)

var (
	worker    = js.Global().Get("natslab")
	post      = worker.Get("post")
	arguments = make(chan []string, 1)
	signals   = make(chan string, 64)
)

// receive handles a message. It is called by JavaScript, so it must not block.
func receive(_ js.Value, message []js.Value) any {
	op, number, value := message[0].String(), message[1].Int(), message[2]
	switch op {
	case "data":
		queueData(number, value)
	case "credit":
		addCredit(number, value.Int())
	case "close":
		hangUp(number)
	case "dial":
		dial(number, value.Int())
	case "listen":
		listen(number)
	case "unlisten":
		unlisten(number)
	case "start":
		words := make([]string, value.Length())
		for i := range words {
			words[i] = value.Index(i).String()
		}
		arguments <- words
	default:
		select {
		case signals <- op:
		default:
		}
	}
	return nil
}

// followSignals does what the server's own handler does on Linux.
func followSignals(s *server.Server) {
	isLameDuck := false
	for signal := range signals {
		switch {
		case signal == "interrupt", signal == "terminate" && !isLameDuck:
			s.Shutdown()
		case signal == "lame duck":
			isLameDuck = true
			go s.LameDuckShutdown()
		case signal == "reload":
			if err := s.Reload(); err != nil {
				s.Errorf("Failed to reload server configuration: %s", err)
			}
		}
	}
}

// claimPorts tells the Python worker the server's ports, and picks those that are left to the system.
// Each worker has a network of its own, so all of them would get the same ones.
func claimPorts(options *server.Options) {
	ports := []*int{
		&options.Port, &options.HTTPPort, &options.Cluster.Port, &options.Gateway.Port, &options.LeafNode.Port,
	}
	for i, port := range ports {
		if *port == server.RANDOM_PORT {
			*port = 33000 + os.Getpid()%2000*8 + i
		}
		if *port > 0 {
			post.Invoke("port", *port, 0)
		}
	}
}

func main() {
	worker.Call("attach", js.FuncOf(receive))
	flags := flag.NewFlagSet("nats-server", flag.ExitOnError)
	options, err := server.ConfigureOptions(
		flags, (<-arguments)[1:], server.PrintServerAndExit, flags.Usage, server.PrintTLSHelpAndDie,
	)
	if err != nil {
		server.PrintAndDie("nats-server: " + err.Error())
	}
	claimPorts(options)
	s, err := server.NewServer(options)
	if err != nil {
		server.PrintAndDie("nats-server: " + err.Error())
	}
	s.ConfigureLogger()
	s.Start()
	go followSignals(s)
	close(started)
	s.WaitForShutdown()
}
