package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"
)

// socketSilence is how long a relay may say nothing. It pings every 25 s (R330).
const socketSilence = 60 * time.Second

// socket is a WebSocket that has exchanged its hellos. One goroutine reads; any
// may write or close.
type socket struct {
	ws    *websocket.Conn
	token string
	wire  *cork
}

// dial connects and sends hello. The token must have the rights.
func (r *relay) dial(ctx context.Context, hello func() object, rights ...string) (s *socket, err error) {
	s = &socket{wire: &cork{transport: r.transport}}
	if s.token, err = r.token(ctx, rights[0] == "publish"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	ws, response, err := websocket.Dial(ctx, r.URL+"/socket", &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: s.wire, CheckRedirect: noRedirect}, HTTPHeader: headerWith(s.token),
	})
	if errors.Is(err, websocket.ErrBadStatus) {
		return nil, statusErrorOf(response)
	}
	if err != nil {
		return nil, err
	}
	s.ws = ws
	ws.SetReadLimit(maxMessageBytes)
	if err := s.greet(ctx, hello(), rights); err != nil {
		s.abandon()
		return nil, err
	}
	return s, nil
}

func (s *socket) greet(ctx context.Context, hello object, rights []string) error {
	hello["type"] = "hello"
	hello["versions"] = []string{"0.1"}
	if err := s.ws.Write(ctx, websocket.MessageText, encode(hello)); err != nil {
		return err
	}
	reply, err := s.read(ctx)
	if err != nil {
		return err
	}
	if reply.text("type") != "hello" {
		code := reply.text("code")
		if code == "" || code == "unavailable" || code == "limit-exceeded" {
			return fmt.Errorf("no hello from the relay: %s", explain(reply))
		}
		return failure(KindRefused, code, "the relay refuses the connection: %s", explain(reply))
	}
	var may []string // a plain token has no list, and all rights (R642)
	_ = json.Unmarshal(reply.get("capabilities", "experimental", "may"), &may)
	for _, right := range rights {
		if may != nil && !slices.Contains(may, right) {
			return failure(KindUnauthorized, "unauthorized", "the token lacks the right %q", right)
		}
	}
	return nil
}

// read returns the next message, which is nil if it is no JSON object.
func (s *socket) read(ctx context.Context) (value, error) {
	ctx, cancel := context.WithTimeout(ctx, socketSilence)
	defer cancel()
	_, text, err := s.ws.Read(ctx)
	return parseObject(text), err
}

// write sends messages together. It blocks until the socket takes them or closes,
// as it does when a read fails.
func (s *socket) write(texts ...[]byte) error {
	_ = s.wire.hold(true) // an error repeats below
	for _, text := range texts {
		if err := s.ws.Write(context.Background(), websocket.MessageText, text); err != nil {
			return err
		}
	}
	return s.wire.hold(false)
}

func (s *socket) abandon() { _ = s.ws.CloseNow() }

// close ends the connection in order, unless the relay takes too long.
func (s *socket) close() {
	late := time.AfterFunc(time.Second, func() { _ = s.wire.Close() })
	defer late.Stop()
	_ = s.ws.Close(websocket.StatusNormalClosure, "")
}

// explain returns the code and the detail of an error frame.
func explain(frame value) string {
	return strings.TrimSuffix(frame.text("code")+": "+frame.text("detail"), ": ")
}

// passes reports whether an error frame refuses what would be taken later. Rates,
// queues and sizes share a code, so the detail decides.
func passes(frame value) bool {
	code, detail := frame.text("code"), frame.text("detail")
	isRate := strings.Contains(detail, "per second") || strings.Contains(detail, "are waiting")
	return code == "unavailable" || (code == "limit-exceeded" && isRate)
}

// cork lies under a WebSocket and joins its writes. The library makes a system
// call for each message, which costs more than all else in publishing an event.
type cork struct {
	// Immutable after the upgrade.
	transport *http.Transport
	io.ReadWriteCloser

	// Guarded by mu.
	mu     sync.Mutex
	buffer *bufio.Writer
	held   bool
}

// RoundTrip puts the cork in place of the upgraded connection.
func (c *cork) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if conn, upgraded := response.Body.(io.ReadWriteCloser); upgraded {
		c.ReadWriteCloser = conn
		c.buffer = bufio.NewWriterSize(conn, 64<<10)
		response.Body = c
	}
	return response, nil
}

func (c *cork) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, err := c.buffer.Write(p)
	if err != nil || c.held {
		return n, err
	}
	return n, c.buffer.Flush()
}

// hold sends what is buffered, and decides whether later writes wait.
func (c *cork) hold(held bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = held
	return c.buffer.Flush()
}
