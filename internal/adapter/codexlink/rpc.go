package codexlink

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	callTimeout     = 10 * time.Second
	maxMessageBytes = 64 << 20
)

type object = map[string]any

// message is a request, a notification or a response.
type message struct {
	ID     json.RawMessage
	Method string
	Params json.RawMessage
	Result json.RawMessage
	Error  *struct{ Message string }
}

// rpc is one connection to the daemon.
type rpc struct {
	conn *websocket.Conn // immutable after construction

	mu sync.Mutex
	// guarded by mu
	callCount int
	calls     map[string]chan<- message // by encoded ID; each receives once
}

func dial(ctx context.Context, socket string) (*rpc, error) {
	// Codex makes the path a link if it is too long for a socket.
	target, err := filepath.EvalSymlinks(socket)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", target)
	}}
	conn, _, err := client.Dial(ctx, "http://localhost/", &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}}, nil)
	if err != nil {
		return nil, err
	}
	conn.SetReadLimit(maxMessageBytes)
	return &rpc{conn: conn, calls: map[string]chan<- message{}}, nil
}

// read passes on requests and notifications until the connection ends. handle
// must not wait for a call.
func (r *rpc) read(ctx context.Context, handle func(message)) error {
	for {
		_, text, err := r.conn.Read(ctx)
		if err != nil {
			return err
		}
		var m message
		if err := json.Unmarshal(text, &m); err != nil {
			continue
		}
		if m.Method != "" {
			handle(m)
		} else if response := r.takeCall(string(m.ID)); response != nil {
			response <- m
		}
	}
}

func (r *rpc) send(ctx context.Context, m object) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return r.conn.Write(ctx, websocket.MessageText, text)
}

// call makes a request, and decodes its result unless result is nil.
func (r *rpc) call(ctx context.Context, method string, params object, result any) error {
	response := make(chan message, 1)
	id := r.addCall(response)
	defer r.takeCall(id)
	if err := r.send(ctx, object{"id": json.RawMessage(id), "method": method, "params": params}); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	select {
	case m := <-response:
		if m.Error != nil {
			return fmt.Errorf("%s: %s", method, client.Clean(m.Error.Message))
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(m.Result, result)
	case <-time.After(callTimeout):
		return fmt.Errorf("%s: no response within %s (fixed limit)", method, callTimeout)
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", method, context.Cause(ctx))
	}
}

func (r *rpc) addCall(response chan<- message) (id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.callCount++
	id = strconv.Itoa(r.callCount)
	r.calls[id] = response
	return id
}

func (r *rpc) takeCall(id string) chan<- message {
	r.mu.Lock()
	defer r.mu.Unlock()
	response := r.calls[id]
	delete(r.calls, id)
	return response
}
