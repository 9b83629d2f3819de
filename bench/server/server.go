package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// stopTimeout is how long a server may take to shut down before it is killed.
const stopTimeout = 5 * time.Second

// ErrUnavailable means that a server or a tool is not installed, or cannot run on this machine.
var ErrUnavailable = errors.New("not available here")

// Options are the same for all servers of a run.
type Options struct {
	Relay, Rivals string   // the paths of the programs
	Peers         string   // the directory that "make peers" fills
	Env           []string // for every relay, as NAME=value; it overrides Spec.Env
	Distance      Distance // for every server
}

// Spec describes a server. Immutable.
type Spec struct {
	Name         string // in the results
	Title, Color string // in tables and plots; both have defaults

	// Program is the zero value for code that a benchmark runs in its own process.
	Program Program
	TLS     bool
	Env     []string // as NAME=value
	Pinned  []string // as Env, for the settings under comparison: Options.Env cannot override them

	// Profiler makes NATS or Centrifugo serve pprof, as a relay always does.
	Profiler bool

	// Distance replaces each part of Options.Distance that it sets.
	Distance Distance

	// Prepare, if set, runs before the process starts. It may write files into s.Dir and start
	// other servers beside s. It returns further variables, which Env overrides.
	Prepare func(ctx context.Context, s *Server) (env []string, err error)
}

// Server is a running server. Its Addr has TLS if the spec has. Only a relay has an Admin.
type Server struct {
	process.Relay
	Spec Spec
	Dir  string // temporary, removed by Close
	Cert string // the file with its certificate, "" without TLS

	options   *Options
	distance  Distance
	key       string
	port      string
	pprofPort string
	tls       *tls.Config
	args      []string
	env       []string
	beside    []*Server      // are closed with it
	counted   []*Server      // those whose CPU time and memory count as its own
	closers   []func() error // of its proxies and links
}

// Start runs a server and waits until it accepts connections. The caller must close it.
func Start(ctx context.Context, o *Options, spec Spec) (*Server, error) {
	return startAt(ctx, o, spec, o.Distance)
}

// startAt is Start with the distance that holds unless the spec has its own.
func startAt(ctx context.Context, o *Options, spec Spec, distance Distance) (*Server, error) {
	s := &Server{Spec: spec, options: o, distance: spec.Distance.or(distance)}
	if err := s.start(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Server) start(ctx context.Context) (err error) {
	program := s.Spec.Program
	s.Dir, err = os.MkdirTemp("", "sluicebench")
	if err != nil || program.command == nil {
		return err
	}
	if err := s.chooseAddresses(); err != nil {
		return err
	}
	if s.Spec.TLS {
		ca := testcert.NewCA()
		s.tls = &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"}
		s.Cert, s.key = ca.Issue(time.Now().AddDate(0, 3, 0), "127.0.0.1").Write(s.Dir)
	}
	var prepared, overrides []string
	if s.Spec.Prepare != nil {
		prepared, err = s.Spec.Prepare(ctx, s)
		if err != nil {
			return err
		}
	}
	if program.isRelay {
		overrides = s.options.Env
	}
	s.args, s.env, err = program.command(ctx, s)
	if err != nil {
		return err
	}
	s.env = slices.Concat(s.env, prepared, s.Spec.Env, overrides, s.Spec.Pinned)
	if err := s.moveNATSAway(ctx); err != nil {
		return err
	}
	if err := s.slowSyncs(); err != nil {
		return err
	}
	if err := s.StartAgain(ctx); err != nil {
		return err
	}
	return s.routeOverLink(s.port)
}

// chooseAddresses takes free ports in advance, so that a restart can use the same.
func (s *Server) chooseAddresses() (err error) {
	s.port, err = freePort()
	s.Addr = "127.0.0.1:" + s.port
	isRelay := s.Spec.Program.isRelay
	if err == nil && (isRelay || s.Spec.Profiler) {
		s.pprofPort, err = freePort()
	}
	if isRelay {
		s.Admin = "127.0.0.1:" + s.pprofPort
	}
	return err
}

// StartAgain follows Shutdown. It starts a new process with the same address and data, and waits
// until that listens.
func (s *Server) StartAgain(ctx context.Context) error {
	p, err := process.Start(process.Command(s.args[0], s.args[1:], s.env...))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("%w: %s is not installed", ErrUnavailable, s.args[0])
	} else if err != nil {
		return err
	}
	s.Process = p
	// A relay may open its admin listener after its other ports.
	if s.Admin != "" && s.Setting("SLUICE_ADMIN") == s.Admin {
		err = p.AwaitListener(ctx, "tcp", s.Admin)
	} else if s.Admin == "" && s.Spec.Profiler {
		err = p.AwaitListener(ctx, "tcp", "127.0.0.1:"+s.pprofPort)
	}
	network, addr := "tcp", s.Addr
	if socket, found := strings.CutPrefix(s.Setting("AEP_HOST"), "unix:"); found {
		network, addr = "unix", socket
	}
	if err == nil {
		err = p.AwaitListener(ctx, network, addr)
	}
	return err
}

// StartBeside starts a server that s needs, such as its database. It is closed with s. If
// counts is true, its CPU time and memory count as those of s. It has the distance of s,
// without the link.
func (s *Server) StartBeside(ctx context.Context, spec Spec, counts bool) (*Server, error) {
	other, err := startAt(ctx, s.options, spec, Distance{Sync: s.distance.Sync, NATS: s.distance.NATS})
	if err != nil {
		return nil, err
	}
	s.beside = append(s.beside, other)
	if counts {
		s.counted = append(s.counted, other)
	}
	return other, nil
}

// TLS returns a configuration for the server's clients, or nil without TLS.
func (s *Server) TLS() *tls.Config { return s.tls.Clone() }

// Setting returns the value of a variable that the server was given, or "".
func (s *Server) Setting(name string) string {
	for _, pair := range slices.Backward(s.env) {
		if value, found := strings.CutPrefix(pair, name+"="); found {
			return value
		}
	}
	return ""
}

// Shutdown ends the process gracefully, or kills it after limit. It keeps the data.
func (s *Server) Shutdown(limit time.Duration) {
	if s.Process != nil && s.Alive() {
		_ = s.StopWithin(limit) // a peer may exit with any code
	}
}

// Close ends the server and those beside it, and removes their data.
func (s *Server) Close() (err error) {
	s.Shutdown(stopTimeout)
	for _, other := range slices.Backward(s.beside) {
		err = errors.Join(err, other.Close())
	}
	for _, closer := range slices.Backward(s.closers) {
		err = errors.Join(err, closer())
	}
	s.closers = nil
	return errors.Join(err, os.RemoveAll(s.Dir))
}
