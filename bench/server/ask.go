package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/coder/websocket"
)

// The bounds of Server.Ask.
const (
	askTimeout     = 10 * time.Second
	maxAnswerBytes = 4 << 20
)

// Ask sends one message to a server with TLS, on a new WebSocket. It joins the
// messages that follow until complete accepts them, and returns them.
func (s *Server) Ask(ctx context.Context, path, message string, complete func(answer []byte) bool) ([]byte, error) {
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
