package fleetload

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/scenario"
)

// deployment is the processes of one server in a Return.
type deployment struct {
	// Immutable after the server's start.
	dir   string
	nodes []scenario.Server
	store *scenario.Server // holds the nodes' history, or is nil

	mu   sync.Mutex
	used map[int]time.Duration // the last CPU time seen of each process; guarded by mu
}

func newDeployment() (*deployment, error) {
	dir, err := os.MkdirTemp("", "sluicebench")
	return &deployment{dir: dir, used: map[int]time.Duration{}}, err
}

func (d *deployment) addNode(ctx context.Context, o *Return, program string, env ...string) error {
	node, err := scenario.Launch(ctx, scenario.Options{Relay: o.Relay, Peers: o.Peers}, program, true, env...)
	if err != nil {
		return err
	}
	d.nodes = append(d.nodes, node)
	d.count(node.PID)
	return nil
}

func (d *deployment) setStore(store scenario.Server) {
	d.store = &store
	d.count(store.PID)
}

// last returns the node that stays in a move.
func (d *deployment) last() scenario.Server { return d.nodes[len(d.nodes)-1] }

// count includes a process in the CPU time.
func (d *deployment) count(pid int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.used[pid] = 0
}

// cpu returns the CPU time of all processes. One that has ended counts as last seen.
func (d *deployment) cpu() (sum time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for pid, seen := range d.used {
		now, _ := load.CPUTime(pid)
		d.used[pid] = max(seen, now)
		sum += d.used[pid]
	}
	return sum
}

// shutdown ends nodes gracefully, and watches their CPU time until they are gone.
func (d *deployment) shutdown(nodes []scenario.Server, limit time.Duration) {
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
		pid, err := node.StartAgain(ctx)
		if err != nil {
			return err
		}
		d.count(pid)
	}
	return nil
}

func (d *deployment) close() {
	for _, node := range d.nodes {
		node.Shutdown(0) // its data is deleted, so there is no drain to wait for
		node.Stop()
	}
	if d.store != nil {
		d.store.Stop()
	}
	_ = os.RemoveAll(d.dir)
}

// handshakesPerCore bounds the readers' unfinished handshakes. With thousands, the publisher
// and the probes would wait seconds in this process, and that would count against the server.
const handshakesPerCore = 32

// handshakesKey is the key of a semaphore, a chan struct{}, in the readers' context.
type handshakesKey struct{}

func withHandshakeLimit(ctx context.Context) context.Context {
	return context.WithValue(ctx, handshakesKey{}, make(chan struct{}, handshakesPerCore*runtime.GOMAXPROCS(0)))
}

// dialNode makes a full TLS handshake. The end of ctx resets the connection, as a
// load balancer would, which also leaves no port in TIME_WAIT.
func dialNode(ctx context.Context, at scenario.Server) (net.Conn, error) {
	if running, ok := ctx.Value(handshakesKey{}).(chan struct{}); ok {
		running <- struct{}{}
		defer func() { <-running }()
	}
	socket, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", at.Addr)
	if err != nil {
		return nil, err
	}
	_ = socket.(*net.TCPConn).SetLinger(0)
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	config := at.TLS().Clone()
	config.CurvePreferences = []tls.CurveID{tls.X25519} // as under the other loads
	conn := tls.Client(socket, config)
	return conn, conn.Handshake()
}

// clientOf returns an HTTP client whose connections end with ctx.
func clientOf(ctx context.Context, at scenario.Server) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableCompression: true,
		DialTLSContext:     func(context.Context, string, string) (net.Conn, error) { return dialNode(ctx, at) },
	}}
}

// postBatch returns the answer's body, and an error unless the status is 2xx.
func postBatch(ctx context.Context, c *http.Client, url string, header http.Header, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s: %.200q", response.Status, answer)
	}
	return answer, err
}
