package scenario

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/test/faults"
	"github.com/sluice-relay/sluice/internal/test/testcert"
)

const (
	startTimeout = 20 * time.Second
	stopTimeout  = 5 * time.Second
	// logBytes is how much of the end of a server's log is kept.
	logBytes = 8 << 10
)

// ErrUnavailable means that a server is not installed, or cannot run on this
// machine (exit code 3).
var ErrUnavailable = errors.New("scenario: not available here")

// site is where a server is to listen.
type site struct {
	port, admin int    // of 127.0.0.1
	dir         string // temporary; "" without TLS
	cert, key   string // files in dir; "" without TLS
}

// server is a server in its own process.
type server struct {
	addr, admin string      // host:port
	tls         *tls.Config // for its clients, nil without TLS
	dir, cert   string      // as in site
	front       *server     // the proxy that listens on addr, if any
	cmd         *exec.Cmd
	log         *tail
	exited      chan struct{}
}

// start runs a server and waits until it accepts connections.
func start(ctx context.Context, o *Options, t target, secure bool, env []string) (_ *server, err error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	at := site{port: ports[0], admin: ports[1]}
	s := &server{addr: fmt.Sprint("127.0.0.1:", at.port), admin: fmt.Sprint("127.0.0.1:", at.admin)}
	defer func() {
		if err != nil {
			s.stop()
		}
	}()
	if secure {
		if s.dir, err = os.MkdirTemp("", "sluicebench"); err != nil {
			return nil, err
		}
		ca := testcert.NewCA()
		at.dir, s.tls = s.dir, &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"}
		at.cert, at.key = ca.Issue(time.Now().AddDate(0, 3, 0), "127.0.0.1").Write(s.dir)
		s.cert = at.cert
	}
	args, own := t.command(o, at)
	if args == nil {
		return nil, fmt.Errorf("%w: this target has no TLS", ErrUnavailable)
	}
	if err := s.spawn(args, append(own, env...)); err != nil {
		return nil, err
	}
	if p, ok := t.(proxiedTarget); ok {
		return s, p.startProxy(ctx, o, at, s)
	}
	return s, s.await(ctx, "tcp", s.addr)
}

// spawn starts the process.
func (s *server) spawn(args, env []string) error {
	s.cmd, s.log = exec.Command(args[0], args[1:]...), &tail{}
	for _, v := range os.Environ() { // do not inherit relay settings
		if !strings.HasPrefix(v, "AEP_") && !strings.HasPrefix(v, "SLUICE_") {
			s.cmd.Env = append(s.cmd.Env, v)
		}
	}
	s.cmd.Env = append(s.cmd.Env, env...)
	s.cmd.Stdout, s.cmd.Stderr = s.log, s.log
	if err := s.cmd.Start(); errors.Is(err, os.ErrNotExist) || errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("%w: %s is not installed", ErrUnavailable, args[0])
	} else if err != nil {
		return err
	}
	s.exited = make(chan struct{})
	go func() {
		_ = s.cmd.Wait()
		close(s.exited)
	}()
	return nil
}

// await waits until the server accepts.
func (s *server) await(ctx context.Context, network, addr string) error {
	const unavailable = 3
	for end := time.Now().Add(startTimeout); ; {
		c, err := net.DialTimeout(network, addr, time.Second)
		if err == nil {
			return c.Close()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.exited:
			if s.cmd.ProcessState.ExitCode() == unavailable {
				return fmt.Errorf("%w: %s", ErrUnavailable, s.log)
			}
			return fmt.Errorf("scenario: %s ended: %s", s.cmd.Path, s.log)
		case <-time.After(10 * time.Millisecond):
		}
		if time.Now().After(end) {
			return fmt.Errorf("scenario: %s does not listen: %w: %s", s.cmd.Path, err, s.log)
		}
	}
}

func (s *server) pid() int { return s.cmd.Process.Pid }

// sum adds up a gauge over the server's process and its proxy's.
func sum[T ~int64](s *server, gauge func(pid int) (T, error)) (T, error) {
	own, err := gauge(s.pid())
	if err != nil || s.front == nil {
		return own, err
	}
	front, err := gauge(s.front.pid())
	return own + front, err
}

// alive reports whether the process still runs.
func (s *server) alive() bool {
	select {
	case <-s.exited:
		return false
	default:
		return true
	}
}

// stop shuts the process down, and kills it after a timeout.
func (s *server) stop() {
	defer func() { _ = os.RemoveAll(s.dir) }()
	if s.front != nil {
		s.front.stop()
	}
	if s.exited == nil {
		return
	}
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-s.exited:
	case <-time.After(stopTimeout):
		_ = s.cmd.Process.Kill()
		<-s.exited
	}
}

// gauges holds metrics of the relay.
type gauges struct{ mallocs, writes, short, heap float64 }

// gauges scrapes the relay's admin listener.
func (s *server) gauges() (g gauges, err error) {
	r, err := http.Get("http://" + s.admin + "/metrics")
	if err != nil {
		return g, err
	}
	defer func() { _ = r.Body.Close() }()
	want := map[string]*float64{
		"go_memstats_mallocs_total": &g.mallocs, "sluice_writes_total": &g.writes, "sluice_short_writes_total": &g.short,
		"go_memstats_heap_alloc_bytes": &g.heap,
	}
	for lines := bufio.NewScanner(r.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if v := want[name]; v != nil {
			if *v, err = strconv.ParseFloat(value, 64); err != nil {
				return g, err
			}
			delete(want, name)
		}
	}
	for name := range want {
		return g, fmt.Errorf("scenario: the relay has no metric %s", name)
	}
	return g, nil
}

// liveHeap returns the bytes that the relay has in use.
func (s *server) liveHeap() (float64, error) {
	for range 2 { // the second collection empties the pools
		if _, err := faults.Get(s.admin, "/debug/pprof/heap?gc=1", loadTimeout); err != nil {
			return 0, err
		}
	}
	g, err := s.gauges()
	return g.heap, err
}

// freePorts returns ports that are currently unused.
func freePorts(n int) (ports []int, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = l.Close() }()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// tail keeps the last bytes written to it. Any goroutine.
type tail struct {
	mu   sync.Mutex
	last []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = append(t.last, p...)
	if over := len(t.last) - logBytes; over > 0 {
		t.last = append(t.last[:0], t.last[over:]...)
	}
	return len(p), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(bytes.TrimSpace(t.last))
}
