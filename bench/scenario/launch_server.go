package scenario

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// stopTimeout is how long a server may take to shut down before it is killed.
const stopTimeout = 5 * time.Second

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
type launched struct {
	addr, admin string           // host:port
	tls         *tls.Config      // for its clients, nil without TLS
	dir, cert   string           // as in site
	process     *process.Process // nil until it is started
	args, env   []string         // of the process
}

// start runs a server and waits until it accepts connections.
func start(ctx context.Context, o *Options, t launchable, secure bool, env []string) (_ *launched, err error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	at := site{port: ports[0], admin: ports[1]}
	s := &launched{addr: fmt.Sprint("127.0.0.1:", at.port), admin: fmt.Sprint("127.0.0.1:", at.admin)}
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
	if err := s.awaitAdmin(ctx); err != nil {
		return nil, err
	}
	return s, s.await(ctx, "tcp", s.addr)
}

// spawn starts the process.
func (s *launched) spawn(args, env []string) (err error) {
	s.args, s.env = args, env
	s.process, err = process.Start(process.Command(args[0], args[1:], env...))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("%w: %s is not installed", ErrUnavailable, args[0])
	}
	return err
}

// await waits until the server accepts.
func (s *launched) await(ctx context.Context, network, addr string) error {
	const unavailable = 3
	err := s.process.AwaitListener(ctx, network, addr)
	if err != nil && s.process.ExitCode() == unavailable {
		return fmt.Errorf("%w: %s", ErrUnavailable, s.process.Tail())
	}
	return err
}

// awaitAdmin waits for the admin listener, if the process was told to have it. A relay
// may open it after its other ports.
func (s *launched) awaitAdmin(ctx context.Context) error {
	var addr string
	for _, variable := range s.env {
		if value, ok := strings.CutPrefix(variable, "SLUICE_ADMIN="); ok {
			addr = value
		}
	}
	if addr != s.admin {
		return nil
	}
	return s.await(ctx, "tcp", addr)
}

func (s *launched) pid() int { return s.process.PID() }

// stop shuts the process down, and kills it after a timeout.
func (s *launched) stop() {
	defer func() { _ = os.RemoveAll(s.dir) }()
	if s.process != nil {
		_ = s.process.StopWithin(stopTimeout) // a rival may exit with any code
	}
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
