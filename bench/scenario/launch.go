package scenario

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/bench/load"
)

// The bounds of Server.Ask.
const (
	askTimeout     = 10 * time.Second
	maxAnswerBytes = 4 << 20
)

// Server is a running server for another suite's load. The caller must stop it.
type Server struct {
	Addr  string // host:port
	Admin string // host:port of the relay's admin listener
	Cert  string // file with its certificate, "" without TLS
	PID   int
	Stop  func()

	running *launched
}

// Launch starts the relay or a peer, and waits until it listens. The name of a
// script (.js) starts Bun with it, and that of a configuration NATS (.conf) or
// Centrifugo (.json). env is added to the server's environment. The error is
// ErrUnavailable if the program is not installed.
func Launch(ctx context.Context, o Options, name string, secure bool, env ...string) (Server, error) {
	t := map[string]launchable{
		"sluice": sluiceTarget{}, "bun": bunProgram{script: "bun.js"}, "nats": natsProgram{}, "centrifugo": centrifugoProgram{},
	}[name]
	switch path.Ext(name) {
	case ".js":
		t = bunProgram{script: name}
	case ".conf":
		t = natsProgram{config: name}
	case ".json":
		t = centrifugoProgram{config: name}
	}
	return exported(start(ctx, &o, t, secure, env))
}

// LaunchJetStream starts a NATS server for a cluster of relays, with its data in dir.
func LaunchJetStream(ctx context.Context, program, dir string) (Server, error) {
	return exported(start(ctx, nil, jetStream{program: program, dir: dir}, false, nil))
}

// LaunchRedis starts the redis-server of PATH in dir. It saves nothing.
func LaunchRedis(ctx context.Context, dir string) (Server, error) {
	return exported(start(ctx, nil, redis{dir: dir}, false, nil))
}

func exported(s *launched, err error) (Server, error) {
	if err != nil {
		return Server{}, err
	}
	return Server{Addr: s.addr, Admin: s.admin, Cert: s.cert, PID: s.pid(), Stop: s.stop, running: s}, nil
}

// TLS returns a configuration for the server's clients, or nil without TLS.
func (s Server) TLS() *tls.Config { return s.running.tls.Clone() }

// Shutdown ends the process gracefully, or kills it after limit. Unlike Stop, it
// keeps the server's certificate for StartAgain.
func (s Server) Shutdown(limit time.Duration) {
	_ = s.running.process.StopWithin(limit) // a peer may exit with any code
}

// StartAgain follows Shutdown. It waits until a new process listens on the same
// address, and returns its ID.
func (s Server) StartAgain(ctx context.Context) (pid int, err error) {
	r := s.running
	if err := r.spawn(r.args, r.env); err != nil {
		return 0, err
	}
	if err := r.awaitAdmin(ctx); err != nil {
		return r.pid(), err
	}
	return r.pid(), r.await(ctx, "tcp", r.addr)
}

// Ask sends one message to a server with TLS, on a new WebSocket. It joins the
// messages that follow until complete accepts them, and returns them.
func (s Server) Ask(ctx context.Context, path, message string, complete func(answer []byte) bool) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: s.TLS()}}
	conn, _, err := websocket.Dial(ctx, "wss://"+s.Addr+path, &websocket.DialOptions{HTTPClient: client})
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.CloseNow() }()
	conn.SetReadLimit(maxAnswerBytes)
	if err := conn.Write(ctx, websocket.MessageText, []byte(message)); err != nil {
		return nil, err
	}
	var answer []byte
	for !complete(answer) {
		if len(answer) > maxAnswerBytes {
			return nil, fmt.Errorf("no complete answer in %d bytes", len(answer))
		}
		_, piece, err := conn.Read(ctx)
		if err != nil {
			return nil, fmt.Errorf("after %.200q: %w", answer, err)
		}
		answer = append(answer, piece...)
	}
	return answer, nil
}

// Upgrade returns a WebSocket request for path, with a bearer token unless that
// is empty.
func Upgrade(path, token string) []byte {
	return load.Upgrade(path, token)
}

// AppendMessage appends a client's WebSocket text message.
func AppendMessage[T string | []byte](dst []byte, text T) []byte {
	return load.AppendMessage(dst, text)
}

// AppendBinary appends a client's binary WebSocket message.
func AppendBinary(dst, data []byte) []byte {
	const finalBinary = 0x82
	first := len(dst)
	dst = AppendMessage(dst, data)
	dst[first] = finalBinary
	return dst
}
