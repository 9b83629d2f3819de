package fleetload

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"runtime"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

// deployment is the processes of one server in a Return. Any goroutine may read its nodes
// once they run. The rest belongs to the trial's goroutine.
type deployment struct {
	nodes  []*server.Server      // the last is the trial's own
	stores []*server.Server      // hold the nodes' history
	used   map[int]time.Duration // the last CPU time seen of each process
}

// startStore starts a database beside s, and returns its address.
func (d *deployment) startStore(ctx context.Context, s *server.Server, program server.Program) (string, error) {
	store, err := s.StartBeside(ctx, server.Spec{Program: program}, true)
	if err != nil {
		return "", err
	}
	d.stores = append(d.stores, store)
	return store.Addr, nil
}

// last returns the node that stays in a move.
func (d *deployment) last() *server.Server { return d.nodes[len(d.nodes)-1] }

// cpu returns the CPU time of all processes. Unlike Server.CPUTime, it counts one that has
// ended as it was last seen.
func (d *deployment) cpu() (sum time.Duration) {
	for _, s := range slices.Concat(d.nodes, d.stores) {
		now, _ := load.CPUTime(s.PID())
		d.used[s.PID()] = max(d.used[s.PID()], now)
	}
	for _, used := range d.used {
		sum += used
	}
	return sum
}

// peakBytes returns the sum of each process's largest resident memory.
func (d *deployment) peakBytes() (sum int64, err error) {
	for _, s := range slices.Concat(d.nodes, d.stores) {
		_, peak, err := s.Memory()
		if err != nil {
			return 0, err
		}
		sum += peak
	}
	return sum, nil
}

// shutdown ends nodes gracefully, and watches their CPU time until they are gone.
func (d *deployment) shutdown(nodes []*server.Server, limit time.Duration) {
	ended := make(chan struct{})
	for _, node := range nodes {
		go func() {
			node.Shutdown(limit)
			ended <- struct{}{}
		}()
	}
	tick := time.Tick(20 * time.Millisecond)
	for left := len(nodes); left > 0; {
		select {
		case <-tick:
			d.cpu()
		case <-ended:
			left--
		}
	}
}

func (d *deployment) restart(ctx context.Context, limit time.Duration) error {
	d.shutdown(d.nodes, limit)
	for _, node := range d.nodes {
		if err := node.StartAgain(ctx); err != nil {
			return err
		}
	}
	return nil
}

// handshakesPerCore bounds the readers' unfinished handshakes. With thousands, the publisher
// and the probes would wait seconds in this process, and that would count against the server.
const handshakesPerCore = 32

// handshakesKey is the key of a semaphore, a chan struct{}, in the readers' context.
type handshakesKey struct{}

func withHandshakeLimit(ctx context.Context) context.Context {
	return context.WithValue(ctx, handshakesKey{}, make(chan struct{}, handshakesPerCore*runtime.GOMAXPROCS(0)))
}

// dialNode is dialLink with a full handshake, if the node has TLS.
func dialNode(ctx context.Context, at *server.Server) (net.Conn, error) {
	if running, ok := ctx.Value(handshakesKey{}).(chan struct{}); ok {
		running <- struct{}{}
		defer func() { <-running }()
	}
	socket, err := dialLink(ctx, at.Addr)
	if err != nil {
		return nil, err
	}
	config := at.TLS()
	if config == nil {
		return bufferedConn{socket, bufio.NewReaderSize(socket, plainReadBytes)}, nil
	}
	config.CurvePreferences = []tls.CurveID{tls.X25519} // as under the other loads
	conn := tls.Client(socket, config)
	return conn, conn.Handshake()
}

// plainReadBytes is the size of a read without TLS. With small reads, the client
// would be slower than the servers in a flood.
const plainReadBytes = 64 << 10

type bufferedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

// clientOf returns an HTTP client whose connections end with ctx. They have TLS
// if the node has, even though its URLs always say https or wss.
func clientOf(ctx context.Context, at *server.Server) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableCompression: true,
		DialTLSContext:     func(context.Context, string, string) (net.Conn, error) { return dialNode(ctx, at) },
	}}
}
