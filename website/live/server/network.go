// This file joins Go's in-process network to that of the Python worker.
// WebAssembly has one thread, and no goroutine is preempted, so the maps need no locks.

package main

import (
	"fmt"
	"net"
	"syscall/js"
)

// window is the number of bytes that a sender may be ahead of its reader, as in natslab's network.py.
const window = 256 * 1024

var (
	started    = make(chan struct{}) // closed when the server listens
	links      = map[int]*link{}
	listeners  = map[int]net.Listener{}
	lastNumber = 0 // connections that the server opens have negative numbers
	uint8Array = js.Global().Get("Uint8Array")
)

// A link carries one connection between the server and the Python worker.
type link struct {
	number   int
	queue    [][]byte // for the server
	room     int      // bytes that the Python worker can still take
	isClosed bool     // by the Python worker
	hasData  chan struct{}
	hasRoom  chan struct{}
}

func newLink(number int) *link {
	l := &link{number: number, room: window, hasData: make(chan struct{}, 1), hasRoom: make(chan struct{}, 1)}
	links[number] = l
	return l
}

func notify(event chan struct{}) {
	select {
	case event <- struct{}{}:
	default:
	}
}

// carry copies data in both directions until one end has closed.
func (l *link) carry(conn net.Conn) {
	go l.read(conn)
	defer conn.Close()
	unreported := 0
	for len(l.queue) > 0 || !l.isClosed {
		if len(l.queue) == 0 {
			<-l.hasData
			continue
		}
		data := l.queue[0]
		l.queue[0], l.queue = nil, l.queue[1:]
		for rest := data; len(rest) > 0; {
			n, err := conn.Write(rest[:min(len(rest), 32*1024)])
			if err != nil {
				break // read reports the end, after what the server has sent
			}
			rest = rest[n:]
		}
		if unreported += len(data); unreported >= window/4 {
			post.Invoke("credit", l.number, unreported)
			unreported = 0
		}
	}
}

func (l *link) read(conn net.Conn) {
	buffer := make([]byte, 16*1024)
	for {
		for l.room == 0 && !l.isClosed {
			<-l.hasRoom
		}
		size := len(buffer)
		if !l.isClosed {
			size = min(size, l.room)
		}
		n, err := conn.Read(buffer[:size])
		if err != nil {
			post.Invoke("close", l.number, 0)
			hangUp(l.number)
			return
		}
		if !l.isClosed {
			data := uint8Array.New(n)
			js.CopyBytesToJS(data, buffer[:n])
			l.room -= n
			post.Invoke("data", l.number, data)
		}
	}
}

func queueData(number int, value js.Value) {
	if l := links[number]; l != nil {
		data := make([]byte, value.Length())
		js.CopyBytesToGo(data, value)
		l.queue = append(l.queue, data)
		notify(l.hasData)
	}
}

func addCredit(number, size int) {
	if l := links[number]; l != nil {
		l.room += size
		notify(l.hasRoom)
	}
}

func hangUp(number int) {
	if l := links[number]; l != nil {
		delete(links, number)
		l.isClosed = true
		notify(l.hasData)
		notify(l.hasRoom)
	}
}

func address(port int) string {
	return fmt.Sprint("127.0.0.1:", port)
}

// dial connects the Python worker to one of the server's ports.
func dial(number, port int) {
	l := newLink(number)
	go func() {
		<-started
		if conn, err := net.Dial("tcp", address(port)); err == nil {
			l.carry(conn)
		} else {
			post.Invoke("close", number, 0)
			hangUp(number)
		}
	}()
}

// listen lets the server connect to a port of the Python worker, such as one of the link proxy.
func listen(port int) {
	listener, err := net.Listen("tcp", address(port))
	if err != nil {
		return
	}
	listeners[port] = listener
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			lastNumber--
			l := newLink(lastNumber)
			post.Invoke("accept", l.number, port)
			go l.carry(conn)
		}
	}()
}

func unlisten(port int) {
	if listener := listeners[port]; listener != nil {
		delete(listeners, port)
		listener.Close()
	}
}
