package scenario

import (
	"context"
	"strings"
)

// Server is a running server for another suite's load. The caller must stop it.
type Server struct {
	Addr  string // host:port
	Admin string // host:port of the relay's admin listener
	Cert  string // file with its certificate, "" without TLS
	PID   int
	Stop  func()
}

// Launch starts the relay, a peer, or Bun with the script of that name, and
// waits until it listens. env is added to the server's environment. The error is
// ErrUnavailable if the program is not installed.
func Launch(ctx context.Context, o Options, name string, secure bool, env ...string) (Server, error) {
	t := targetOf(name)
	if strings.HasSuffix(name, ".js") {
		t = bun{script: name}
	}
	s, err := start(ctx, &o, t, secure, env)
	if err != nil {
		return Server{}, err
	}
	return Server{Addr: s.addr, Admin: s.admin, Cert: s.cert, PID: s.pid(), Stop: s.stop}, nil
}

// Upgrade returns a WebSocket request for path, with a bearer token unless that
// is empty.
func Upgrade(path, token string) []byte {
	request := upgrade(path)
	if token == "" {
		return request
	}
	return append(request[:len(request)-len("\r\n")], "Authorization: Bearer "+token+"\r\n\r\n"...)
}

// AppendMessage appends a client's WebSocket text message.
func AppendMessage[T string | []byte](dst []byte, text T) []byte {
	return append(appendHeader(dst, len(text)), text...)
}
