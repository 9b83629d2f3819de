package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

const handshakeTimeout = 30 * time.Second

// Dial opens a WebSocket. If the server answers without an upgrade, the error
// is a *Busy or a *Refusal. The header is that of the upgrade's answer.
func Dial(ctx context.Context, address string, o *websocket.DialOptions, advice Advice) (*websocket.Conn, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	options, strict := *o, *cmp.Or(o.HTTPClient, http.DefaultClient)
	strict.Transport = strictUpgrades{cmp.Or(strict.Transport, http.DefaultTransport)}
	options.HTTPClient = &strict
	conn, resp, err := websocket.Dial(ctx, address, &options)
	switch {
	case err == nil:
		return conn, resp.Header, nil
	case resp == nil:
		return nil, nil, WithoutURL(err)
	case resp.StatusCode == http.StatusSwitchingProtocols:
		return nil, resp.Header, err
	}
	all := Advice{}
	maps.Copy(all, advice)
	all[http.StatusUpgradeRequired] = "does a proxy drop the Upgrade header?"
	return nil, nil, AnswerError(resp, ReadAnswer(resp), all)
}

// strictUpgrades makes upgraded connections end with ErrEnded. Package websocket
// takes io.EOF inside a message, and io.ErrUnexpectedEOF inside a compressed
// one, for the end of that message.
type strictUpgrades struct{ base http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (s strictUpgrades) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := s.base.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if conn, ok := resp.Body.(io.ReadWriteCloser); ok {
		resp.Body = strictConn{conn}
	}
	return resp, nil
}

type strictConn struct{ io.ReadWriteCloser }

func (c strictConn) Read(p []byte) (int, error) {
	n, err := c.ReadWriteCloser.Read(p)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = ErrEnded
	}
	return n, err
}

// Dial opens a WebSocket at one of the relay's paths; see the function Dial.
func (r *Relay) Dial(ctx context.Context, path string, query url.Values, advice Advice) (*websocket.Conn, error) {
	conn, _, err := Dial(ctx, r.URL(path, query), r.DialOptions(), advice)
	return conn, err
}

// DialSocket opens the AEP WebSocket.
func (r *Relay) DialSocket(ctx context.Context) (*websocket.Conn, error) {
	return r.Dial(ctx, "/socket", nil, r.socketAdvice())
}

// DialWire opens the AEP WebSocket on a wire, through which the caller then writes.
// A gateway's pings do not end a silence there.
func (r *Relay) DialWire(ctx context.Context, wire *transport.Wire) (*websocket.Conn, error) {
	wire.IgnorePings()
	conn, _, err := Dial(ctx, r.URL("/socket", nil), wire.Options(r.DialOptions()), r.socketAdvice())
	return conn, err
}

func (r *Relay) socketAdvice() Advice {
	advice := r.AEPAdvice()
	// Some relays answer 404 to a request for /socket without an upgrade.
	advice[http.StatusNotFound] = "there is no relay at this address, or a proxy drops the Upgrade header"
	return advice
}

// ErrEnded is the end of a WebSocket without a close frame.
var ErrEnded = errors.New("the relay has ended the connection")

// Closed is the relay's close frame.
type Closed struct {
	Code   websocket.StatusCode
	Reason string // safe for a terminal
}

// Error implements error.
func (c *Closed) Error() string {
	return strings.TrimSpace(fmt.Sprintf("the relay has closed the connection with %d %s", c.Code, c.Reason))
}

// SocketError turns the error of a read or write into a *Closed or ErrEnded
// where it is one.
func SocketError(err error) error {
	if closed, ok := errors.AsType[websocket.CloseError](err); ok {
		return &Closed{Code: closed.Code, Reason: Clean(closed.Reason)}
	}
	if errors.Is(err, ErrEnded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrEnded
	}
	return err
}

// HTTPAddress turns a ws or wss URL into an http or https URL. It returns other
// addresses unchanged.
func HTTPAddress(address string) string {
	scheme, rest, ok := strings.Cut(address, "://")
	if scheme = strings.ToLower(scheme); ok && (scheme == "ws" || scheme == "wss") {
		return "http" + scheme[len("ws"):] + "://" + rest
	}
	return address
}
