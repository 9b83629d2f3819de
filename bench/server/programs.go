package server

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// The colours of the usual servers in plots, on a light or a dark ground.
const (
	SluiceColor     = "#e5532d"
	BunColor        = "#2f81f7"
	NATSColor       = "#1a9e77"
	CentrifugoColor = "#a371f7"
	FloorColor      = "#8b949e"
)

// Program says how a server is run.
type Program struct {
	isRelay  bool
	hasRelay bool // behind it
	command  func(ctx context.Context, s *Server) (args, env []string, err error)
}

// IsOurs reports whether the program is or fronts the relay, or is code in the benchmark's own process.
// Its failure fails the run, whereas another server's is only noted.
func (p Program) IsOurs() bool { return p.isRelay || p.hasRelay || p.command == nil }

// Sluice returns the usual spec of the relay, with those variables.
func Sluice(env ...string) Spec {
	return Spec{Name: "sluice", Title: "Sluice", Color: SluiceColor, Program: Relay(""), Env: env}
}

// Named returns a copy of the spec under another name, without its title and colour.
func (s Spec) Named(name string) Spec {
	s.Name = name
	s.Title, s.Color = "", ""
	return s
}

// Relay is the relay at path, or at Options.Relay if that is empty.
func Relay(path string) Program {
	return Program{isRelay: true, command: func(_ context.Context, s *Server) (_, env []string, _ error) {
		env = []string{
			"AEP_HOST=127.0.0.1", "AEP_PORT=" + s.port, "SLUICE_ADMIN=" + s.Admin,
			"SLUICE_DATA=" + filepath.Join(s.Dir, "data"), "SLUICE_LOG_LEVEL=warn",
		}
		if s.Cert != "" {
			env = append(env, "AEP_PORT=0", "SLUICE_TLS_PORT="+s.port, "SLUICE_TLS_CERT="+s.Cert, "SLUICE_TLS_KEY="+s.key)
		}
		return []string{cmp.Or(path, s.options.Relay), "serve"}, env, nil
	}}
}

// Command is any program that listens on s.Addr when it is given the arguments that args returns.
func Command(args func(s *Server) []string) Program {
	return Program{command: func(_ context.Context, s *Server) ([]string, []string, error) { return args(s), nil, nil }}
}

// Rival is one of the floors of bench/rivals. They have no TLS.
func Rival(name string, args ...string) Program {
	return Program{command: func(_ context.Context, s *Server) ([]string, []string, error) {
		if s.Cert != "" || s.options.Rivals == "" {
			return nil, nil, fmt.Errorf("%w: the floors need their program, and have no TLS", ErrUnavailable)
		}
		return append([]string{s.options.Rivals, name, "-addr", s.Addr}, args...), nil, nil
	}}
}

// peer is a program of Options.Peers with one of the files there, which reads the variables
// BENCH_PORT, BENCH_CERT, BENCH_KEY and BENCH_DATA.
func peer(program, flag, file string, own func(s *Server) []string) Program {
	return Program{command: func(_ context.Context, s *Server) (args, env []string, _ error) {
		args = []string{filepath.Join(s.options.Peers, program), flag, filepath.Join(s.options.Peers, file)}
		env = []string{"BENCH_PORT=" + s.port, "BENCH_CERT=" + s.Cert, "BENCH_KEY=" + s.key}
		env = append(env, "BENCH_DATA="+strconv.Quote(s.Dir)) // NATS parses the value
		if own != nil {
			env = append(env, own(s)...)
		}
		return args, env, nil
	}}
}

// Bun runs a script of bench/rivals/peers.
func Bun(script string) Program {
	return peer("node_modules/.bin/bun", "run", script, func(*Server) []string { return []string{"DO_NOT_TRACK=1"} })
}

// NATS runs with a configuration of bench/rivals/peers.
func NATS(config string) Program {
	nats := peer("nats-server", "--config", config, nil)
	return Program{command: func(ctx context.Context, s *Server) ([]string, []string, error) {
		args, env, err := nats.command(ctx, s)
		if s.Spec.Profiler {
			args = append(args, "--profile", s.pprofPort)
		}
		return args, env, err
	}}
}

// Centrifugo runs with a configuration of bench/rivals/peers.
func Centrifugo(config string) Program {
	// Centrifugo starts even without its file, so these settings do not depend on it.
	return peer("centrifugo", "--config", config, func(s *Server) []string {
		env := []string{
			"CENTRIFUGO_HTTP_SERVER_PORT=" + s.port, "CENTRIFUGO_HTTP_SERVER_ADDRESS=127.0.0.1",
			"CENTRIFUGO_USAGE_STATS_DISABLED=true", fmt.Sprint("CENTRIFUGO_HTTP_SERVER_TLS_ENABLED=", s.Cert != ""),
			"CENTRIFUGO_HTTP_SERVER_TLS_CERT_PEM=" + s.Cert, "CENTRIFUGO_HTTP_SERVER_TLS_KEY_PEM=" + s.key,
		}
		if s.Spec.Profiler {
			env = append(env, "CENTRIFUGO_DEBUG_ENABLED=true", "CENTRIFUGO_HTTP_SERVER_TLS_EXTERNAL=true",
				"CENTRIFUGO_HTTP_SERVER_INTERNAL_ADDRESS=127.0.0.1", "CENTRIFUGO_HTTP_SERVER_INTERNAL_PORT="+s.pprofPort)
		}
		return env
	})
}

// JetStream is a NATS server for a cluster of relays: the one at path, or else that of Options.Peers.
func JetStream(path string) Program {
	return Command(func(s *Server) []string {
		program := cmp.Or(path, filepath.Join(s.options.Peers, "nats-server"))
		return []string{program, "--jetstream", "--addr", "127.0.0.1", "--port", s.port, "--store_dir", s.Dir}
	})
}

// SyncingJetStream is a JetStream that syncs each write before it answers, as the relay does.
func SyncingJetStream(path string) Program {
	return Program{command: func(ctx context.Context, s *Server) ([]string, []string, error) {
		config := filepath.Join(s.Dir, "nats.conf")
		args, env, err := JetStream(path).command(ctx, s)
		if err == nil {
			err = os.WriteFile(config, []byte("jetstream { sync_interval: always }\n"), 0o600)
		}
		return append(args, "--config", config), env, err
	}}
}

// Redis is the redis-server of PATH. It saves nothing.
func Redis() Program {
	return Command(func(s *Server) []string {
		return []string{"redis-server", "--bind", "127.0.0.1", "--port", s.port, "--dir", s.Dir, "--save", ""}
	})
}
