package integration

import (
	"io"
	"io/ioutil"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	loopback, gateHost = "127.0.0.1", "127.0.0.2"

	// anyone is the caller of each connection that does not pass a gate.
	anyone = ""

	// beforeCaller is the offset of the caller's name in a hello (docs/internals/formats/peer.md).
	beforeCaller = 28
)

var nodeName = regexp.MustCompile(`n\d+`)

// relay hands connections on to a port, and can drop them, let them wait or lose what they carry.
type relay struct {
	host     string
	port, to int

	mu       sync.Mutex
	changed  *sync.Cond
	listener net.Listener
	open     map[net.Conn]bool
	isPaused bool
	callers  map[net.Conn]string
	lossy    map[string]bool
}

func newRelay(to int) *relay { return startRelay(loopback, freePort(), to) }

// newGate stands before a node's peer port. All nodes share one list of addresses, so it tells callers apart by their hello.
func newGate(port int) *relay { return startRelay(gateHost, port, port) }

func startRelay(host string, port, to int) *relay {
	r := &relay{host: host, port: port, to: to, open: map[net.Conn]bool{}, callers: map[net.Conn]string{}, lossy: map[string]bool{}}
	r.changed = sync.NewCond(&r.mu)
	if err := r.listen(); err != nil {
		panic(err)
	}

	return r
}

func (r *relay) listen() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.listener != nil {
		return nil
	}

	listener, err := net.Listen("tcp", r.host+":"+strconv.Itoa(r.port))
	if err == nil {
		r.listener = listener
		go r.accept(listener)
	}

	return err
}

func (r *relay) accept(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}

		r.mu.Lock()
		r.open[client] = true
		r.mu.Unlock()
		go r.connect(listener, client)
	}
}

func (r *relay) connect(listener net.Listener, client net.Conn) {
	defer r.forget(client)
	r.mu.Lock()
	for r.isPaused && r.listener == listener {
		r.changed.Wait()
	}

	r.mu.Unlock()
	server, err := net.DialTimeout("tcp", "127.0.0.1:"+strconv.Itoa(r.to), 5*time.Second)
	if err != nil {
		return
	}

	defer r.forget(server)
	r.mu.Lock()
	isOpen := r.open[client]
	r.open[server] = isOpen
	r.mu.Unlock()
	if !isOpen {
		return
	}

	ended := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{client, server}, {server, client}} {
		go func(from, to net.Conn) {
			r.carry(from, to)
			ended <- struct{}{}
		}(way[0], way[1])
	}

	<-ended
	r.forget(client)
	r.forget(server)
	<-ended
}

func (r *relay) carry(from, to net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}

		r.mu.Lock()
		if _, isKnown := r.callers[from]; r.host == gateHost && !isKnown && n > beforeCaller {
			caller := string(nodeName.Find(buffer[beforeCaller:n]))
			r.callers[from], r.callers[to] = caller, caller
		}

		isLossy := r.lossy[r.callers[from]]
		r.mu.Unlock()
		if isLossy {
			// A connection that lost something stays lost.
			_, _ = io.Copy(ioutil.Discard, from)
			return
		}

		if _, err = to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

func (r *relay) forget(connection net.Conn) {
	r.mu.Lock()
	delete(r.open, connection)
	delete(r.callers, connection)
	r.mu.Unlock()
	connection.Close()
}

func (r *relay) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for connection := range r.open {
		connection.Close()
		delete(r.open, connection)
	}
}

func (r *relay) pause(isPaused bool) {
	r.mu.Lock()
	r.isPaused = isPaused
	r.changed.Broadcast()
	r.mu.Unlock()
}

func (r *relay) loseFrom(caller string, isLossy bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lossy[caller] = isLossy
	for connection := range r.open {
		if !isLossy && r.callers[connection] == caller {
			connection.Close()
			delete(r.open, connection)
		}
	}
}

func (r *relay) close() {
	r.mu.Lock()
	if r.listener != nil {
		r.listener.Close()
		r.listener = nil
	}

	r.changed.Broadcast()
	r.mu.Unlock()
	r.drop()
}

var (
	portGate sync.Mutex
	nextPort int
)

func markOf(port int) string { return os.TempDir() + "/port" + strconv.Itoa(port) }

func releasePorts(ports []int) {
	for _, port := range ports {
		os.Remove(markOf(port))
	}
}

// isFree connects instead of listening: a node that is being started would inherit the listener, and hold the port for a moment.
func isFree(port int) bool {
	probe, err := net.DialTimeout("tcp", "127.0.0.1:"+strconv.Itoa(port), 5*time.Second)
	if err == nil {
		probe.Close()
	}

	return err != nil
}

// freePort returns a port that no other process of this run takes: it leaves a file with the port's number.
func freePort() int {
	portGate.Lock()
	defer portGate.Unlock()
	first, last := 10000, 31999
	if stated := strings.Split(os.Getenv("RAFT_TEST_PORTS"), "-"); len(stated) == 2 {
		first, _ = strconv.Atoi(stated[0])
		last, _ = strconv.Atoi(stated[1])
	}

	for tries := 0; tries <= last-first; tries++ {
		port := first + nextPort%(last-first+1)
		nextPort++
		mark, err := os.OpenFile(markOf(port), os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			continue
		}

		mark.Close()
		if isFree(port) {
			return port
		}
	}

	panic("no free port in RAFT_TEST_PORTS")
}
