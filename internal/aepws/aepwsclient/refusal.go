package aepwsclient

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/client"
)

// Reasons for the end of a connection.
var (
	errSilent = errors.New("the relay is silent: it sends no heartbeats and answers no ping")
	errNoMark = errors.New("the relay acknowledges nothing")
	errLate   = errors.New("the relay does not answer in time")
)

// ErrReplaced means that another connection has opened the same session (B44).
var ErrReplaced = errors.New("another connection has taken the session (replaced)")

// final reports whether retrying cannot fix err.
func final(err error) bool {
	return client.Refused(err) || errors.Is(err, ErrReplaced)
}

// advice explains the statuses of a failed upgrade (B3, B4, B7). The relay
// explains a 403 itself.
var advice = client.Advice{
	http.StatusBadRequest:   "the relay does not speak " + aepws.Subprotocol + " at this address",
	http.StatusUnauthorized: "the relay requires a valid token",
	http.StatusNotFound:     "there is no agents' WebSocket at this address",
}

// sessionError converts a session.error. It returns a Refusal if retrying
// cannot help (B27).
func sessionError(b *errorBody) error {
	switch b.Code {
	case aepws.Unauthorized.String(), aepws.UnsupportedVersion.String(), aepws.ProtocolError.String():
		return &client.Refusal{Text: b.words()}
	}
	return errors.New("the relay says " + b.words())
}

// endOf converts the error that ended a connection. It returns a Refusal if the
// relay rejects this client (B43).
func endOf(err error) error {
	if errors.Is(err, websocket.ErrMessageTooBig) {
		return &client.Refusal{Text: fmt.Sprintf("it sends a message of more than %d bytes (fixed limit)", maxMessageBytes)}
	}
	if websocket.CloseStatus(err) == websocket.StatusPolicyViolation {
		return &client.Refusal{Text: client.SocketError(err).Error()}
	}
	return client.SocketError(err)
}
