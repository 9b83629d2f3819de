package aeptest

import (
	"compress/flate"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// HelloText is the hello of a socket that publishes and subscribes.
const HelloText = `{"type":"hello","versions":["0.1"],"role":"both"}`

// PingText is a ping message.
const PingText = `{"type":"ping"}`

// Subscribed is the answer to a subscription with the id "q".
const Subscribed = `{"type":"subscribed","id":"q"}`

// HelloClaiming returns the hello of an agent that claims a session.
func HelloClaiming(agent, session string) string {
	return fmt.Sprintf(`{"type":"hello","versions":["0.1"],"identity":{"agent":%q},`+
		`"capabilities":{"experimental":{"sessions":[%q]}}}`, agent, session)
}

// HelloAccepting is HelloClaiming with the commands that the agent accepts, as JSON
// strings with commas between them.
func HelloAccepting(session, accepts string) string {
	return fmt.Sprintf(`{"type":"hello","versions":["0.1"],"role":"emitter","identity":{"agent":"a"},`+
		`"capabilities":{"control":{"accepts":[%s]},"experimental":{"sessions":[%q]}}}`, accepts, session)
}

// ClientFrame returns a masked WebSocket frame.
func ClientFrame(opcode byte, payload string) string {
	return string(relaytest.Frame{Opcode: opcode, Payload: []byte(payload)}.Bytes())
}

// Upgrade opens a WebSocket and says nothing.
func (r *Rig) Upgrade() *Wire {
	r.T.Helper()
	w := r.Dial()
	w.Send(relaytest.HandshakeRequest("x", "/socket", relaytest.WSOptions{}))
	if got := w.Text(); !strings.HasPrefix(got, "HTTP/1.1 101 ") || !strings.HasSuffix(got, "\r\n\r\n") {
		r.T.Fatalf("upgrade answered %q", got)
	}
	return w
}

// Socket opens a WebSocket that has said hello and subscribed to everything.
func (r *Rig) Socket() *Wire {
	r.T.Helper()
	w := r.Upgrade()
	w.Say(HelloText, `{"type":"subscribe","id":"q"}`)
	if got := w.Frames(); len(got) != 2 || !strings.HasPrefix(got[0], `{"type":"hello"`) || got[1] != Subscribed {
		r.T.Fatalf("hello and subscribe answered %q", got)
	}
	return w
}

// SocketWith opens a WebSocket with a token and sends the texts. The answers
// are left unread.
func (r *Rig) SocketWith(token string, texts ...string) *Wire {
	r.T.Helper()
	w := r.Dial()
	w.Send(relaytest.HandshakeRequest("x", "/socket?access_token="+token, relaytest.WSOptions{}))
	if got := w.Text(); !strings.HasPrefix(got, "HTTP/1.1 101 ") {
		r.T.Fatalf("upgrade answered %q", got)
	}
	w.Say(texts...)
	return w
}

// JoinAs opens a socket under a grant, sends hello and the texts, and discards
// the answers.
func (r *Rig) JoinAs(name string, texts ...string) *Wire {
	w := r.SocketWith("t-"+name, append([]string{HelloText}, texts...)...)
	w.Frames()
	return w
}

// JoinCompressed is JoinAs for a client that offers permessage-deflate.
func (r *Rig) JoinCompressed(name string) *Wire {
	w := r.Dial()
	w.inflates = true
	options := relaytest.WSOptions{Headers: []string{"Sec-WebSocket-Extensions: permessage-deflate"}}
	w.Send(relaytest.HandshakeRequest("x", "/socket?access_token=t-"+name, options))
	w.Text()
	w.Answers(HelloText)
	return w
}

// JoinFromAddress is JoinAs for a client whose address allows burst events, and
// one more each second.
func (r *Rig) JoinFromAddress(name string, burst int) *Wire {
	r.Config.Rate = limit.NewRate(1, burst, r.Clock.Now())
	w := r.DialFromAddress()
	w.Send(relaytest.HandshakeRequest("x", "/socket?access_token=t-"+name, relaytest.WSOptions{}))
	w.Text()
	w.Answers(HelloText)
	return w
}

// Say sends text messages.
func (w *Wire) Say(texts ...string) {
	w.Rig.T.Helper()
	for _, text := range texts {
		w.Send(ClientFrame(relaytest.OpText, text))
	}
}

// Pong sends a WebSocket Pong.
func (w *Wire) Pong() { w.Send(ClientFrame(relaytest.OpPong, "")) }

// Frames reads the whole frames that the peer has received since it last
// looked: texts as they are, others as "ping", "pong x" and "close 1001 reason".
func (w *Wire) Frames() (all []string) {
	w.Rig.T.Helper()
	in := w.Received()
	for w.read < len(in) {
		reader := wsframe.Reader{Client: true, Limit: 64 << 20, Deflate: w.inflates}
		n, msg, err := reader.Feed(in[w.read:], &w.rest)
		if err != nil {
			w.Rig.T.Fatalf("frame from the relay: %v", err)
		}
		if !msg.Complete() {
			break
		}
		w.read += n
		payload := w.payloadOf(msg)
		switch msg.Op {
		case wsframe.OpPing:
			payload = strings.TrimSpace("ping " + payload)
		case wsframe.OpPong:
			payload = strings.TrimSpace("pong " + payload)
		case wsframe.OpClose:
			payload = strings.TrimSpace(fmt.Sprintf("close %d %s", msg.Code, payload))
		}
		all = append(all, payload)
	}
	return all
}

func (w *Wire) payloadOf(msg wsframe.Message) string {
	if !msg.Compressed {
		return string(msg.Payload)
	}
	const end = "\x00\x00\xff\xff" + "\x01\x00\x00\xff\xff" // RFC 7692 section 7.2.2, and a final block
	plain, err := io.ReadAll(flate.NewReaderDict(strings.NewReader(string(msg.Payload)+end), w.inflated))
	if err != nil {
		w.Rig.T.Fatalf("compressed frame from the relay: %v", err)
	}
	w.inflated = append(w.inflated, plain...)
	return string(plain)
}

// Answers sends the texts and returns the unread frames, one per line.
func (w *Wire) Answers(texts ...string) string {
	w.Say(texts...)
	return strings.Join(w.Frames(), "\n")
}

// WantFrames wants exactly these frames to have arrived since the peer last looked.
func (w *Wire) WantFrames(what string, want ...string) {
	w.Rig.T.Helper()
	if got := w.Frames(); !slices.Equal(got, want) {
		w.Rig.T.Errorf("%s: frames %.600q, want %.600q", what, got, want)
	}
}
