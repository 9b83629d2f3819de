package life

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

type object = map[string]any

// request has its method and target in line, such as "GET /usage".
type request struct{ token, line, body string }

// refusal is a response without success.
type refusal struct {
	status int
	body   string
}

func (r refusal) Error() string { return fmt.Sprintf("status %d: %s", r.status, r.body) }

// open returns the body of a response of success, which the caller closes.
func (n *node) open(r request) (io.ReadCloser, error) {
	method, target, _ := strings.Cut(r.line, " ")
	req, err := http.NewRequest(method, "http://"+n.Addr+target, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+r.token)
	req.Header.Set("AEP-Version", "0.1")
	req.Header.Set("Content-Type", "application/json")
	if target == "/events" {
		req.Header.Set("Content-Type", "application/x-ndjson")
	}
	res, err := n.client.Do(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode < http.StatusMultipleChoices {
		return res.Body, nil
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body) // the status says enough
	return nil, fmt.Errorf("%s: %w", r.line, refusal{res.StatusCode, string(body)})
}

// try sends a request once. reply is nil, a *[]byte, or a pointer for JSON.
func (n *node) try(r request, reply any) error {
	body, err := n.open(r)
	if err != nil {
		return err
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if raw, isRaw := reply.(*[]byte); isRaw {
		*raw = text
	} else if err == nil && reply != nil {
		err = json.Unmarshal(text, reply)
	}
	return err
}

// call repeats a request on any node until it succeeds, as a client does.
func (l *life) call(promise string, r request, reply any) {
	l.t.Helper()
	l.soon(promise, func() error { return l.anyNode().try(r, reply) })
}

// message has what a life reads of an event or a frame.
type message struct {
	ID    string         `json:"id"`
	Type  string         `json:"type"`
	Cause string         `json:"cause"`
	Code  string         `json:"code"`
	Data  jsontext.Value `json:"data"`
}

// command sends a command on a socket of its own, and returns its acknowledgement or the relay's error.
func (n *node) command(token string, c relaytest.Event) (message, error) {
	ws, err := relaytest.DialWS(n.Addr, "/socket", relaytest.WSOptions{Token: token})
	if err != nil {
		return message{}, err
	}
	defer ws.Close()
	for _, text := range []string{
		`{"type":"hello","versions":["0.1"],"role":"consumer","identity":{"agent":"desk"}}`,
		`{"type":"subscribe","id":"acks","filter":{"type":["control.accepted","control.rejected"]}}`,
		c.JSON(),
	} {
		if err := ws.SendText(text); err != nil {
			return message{}, err
		}
	}
	for {
		frame, err := ws.Next(poll.Patience / 3)
		if err != nil {
			return message{}, err
		}
		if frame.Opcode != relaytest.OpText {
			continue
		}
		var m message
		if err := json.Unmarshal(frame.Data, &m); err != nil || m.Type == "error" || m.Cause == c.ID {
			return m, err
		}
	}
}

// replay returns what a stream has after a cursor, and the cursor from which to go on.
func (n *node) replay(token, cursor, filter string) (text []byte, next string, err error) {
	query := url.Values{"live": {"0"}, "cursor": {cursor}, "filter": {filter}}
	if err := n.try(request{token, "GET /stream?" + query.Encode(), ""}, &text); err != nil {
		return nil, "", err
	}
	_, rest, found := bytes.CutLast(append([]byte("\n"), text...), []byte("\nid:"))
	next, _, _ = strings.Cut(string(rest), "\n")
	return text, strings.TrimSpace(next), unless(found, "no cursor in %q", text)
}

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}
