package natstest

import (
	"net"
	"sync"
	"testing"
	"time"
)

const chunkBytes = 8 << 10

// Link is a path to a server that can be slow, silent or cut. Any goroutine may use it.
type Link struct {
	listener net.Listener
	server   string
	chunks   int // how many it buffers in each direction
	ended    <-chan struct{}

	mu sync.Mutex
	// Guarded by mu.
	rate  int
	isCut bool
	paths []*path
	taken int
}

// path is one connection through a link.
type path struct {
	client   net.Conn
	up, down sync.RWMutex // locked while that direction is held
	done     chan struct{}
}

// NewLink returns a link that takes up to bufferBytes from a sender before it has carried them.
func NewLink(t testing.TB, server *Server, bufferBytes int) *Link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	l := &Link{listener: listener, server: server.Addr, chunks: bufferBytes / chunkBytes, ended: ended}
	t.Cleanup(func() {
		listener.Close()
		l.Cut()
		close(ended)
	})
	go l.accept()
	return l
}

// URL returns a value for SLUICE_CLUSTER.
func (l *Link) URL() string { return "nats://" + l.listener.Addr().String() }

// SetRate limits each direction to so many bytes a second. 0 is no limit.
func (l *Link) SetRate(bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rate = bytes
}

// Connections returns how many connections the link has accepted.
func (l *Link) Connections() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.paths)
}

// Taken returns how many bytes the link has read from clients.
func (l *Link) Taken() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.taken
}

// Cut closes the clients' connections, and refuses new ones until Mend.
func (l *Link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = true
	for _, p := range l.paths {
		p.client.Close()
	}
}

// Mend ends a Cut.
func (l *Link) Mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = false
}

// HoldRequests stops what the latest connection sends to the server. release delivers what the
// link has buffered, even if the client is gone. done is closed once the server has read all of it
// and has closed too.
func (l *Link) HoldRequests() (release func(), done <-chan struct{}) {
	p := l.latest()
	p.up.Lock()
	return sync.OnceFunc(p.up.Unlock), p.done
}

// HoldAnswers stops what the server sends on the latest connection.
func (l *Link) HoldAnswers() (release func()) {
	p := l.latest()
	p.down.Lock()
	return sync.OnceFunc(p.down.Unlock)
}

func (l *Link) latest() *path {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.paths[len(l.paths)-1]
}

func (l *Link) accept() {
	for {
		client, err := l.listener.Accept()
		if err != nil {
			return
		}
		p := &path{client: client, done: make(chan struct{})}
		l.mu.Lock()
		if l.isCut {
			client.Close()
		} else {
			l.paths = append(l.paths, p)
			go l.serve(p)
		}
		l.mu.Unlock()
	}
}

func (l *Link) serve(p *path) {
	defer close(p.done)
	defer p.client.Close()
	server, err := net.Dial("tcp", l.server)
	if err != nil {
		return
	}
	defer server.Close()
	// What the link does not take must wait in the sender's kernel.
	_ = p.client.(*net.TCPConn).SetReadBuffer(4 * chunkBytes)
	go func() {
		l.carry(p.client, server, &p.up, true)
		_ = server.(*net.TCPConn).CloseWrite()
	}()
	l.carry(server, p.client, &p.down, false)
}

// carry returns when from has ended, and all that it has sent is passed on.
func (l *Link) carry(from, to net.Conn, gate *sync.RWMutex, isUp bool) {
	buffer := make(chan []byte, l.chunks)
	go func() {
		defer close(buffer)
		for {
			chunk := make([]byte, chunkBytes)
			n, err := from.Read(chunk)
			if err != nil {
				return
			}
			if isUp {
				l.mu.Lock()
				l.taken += n
				l.mu.Unlock()
			}
			buffer <- chunk[:n]
		}
	}()
	for chunk := range buffer {
		l.mu.Lock()
		rate := l.rate
		l.mu.Unlock()
		if rate > 0 {
			select {
			case <-time.After(time.Duration(len(chunk)) * time.Second / time.Duration(rate)):
			case <-l.ended:
			}
		}
		gate.RLock()
		_, _ = to.Write(chunk) // if that end is gone, the other direction notices
		gate.RUnlock()
	}
}
