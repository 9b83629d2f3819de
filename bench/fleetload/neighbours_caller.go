package fleetload

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

// callTimeout is how long an answer may take before it counts as refused.
const callTimeout = 10 * time.Second

// maxFrameBytes bounds a message from the relay.
const maxFrameBytes = 64 << 20

// The headers of requests with a body.
var (
	asEvents = http.Header{"Aep-Version": {"0.1"}, "Content-Type": {"application/x-ndjson"}}
	asExport = http.Header{"Content-Type": {"application/json"}}
)

// caller makes requests and opens connections over TLS. Any goroutine may use it.
type caller struct {
	// Immutable after construction.
	addr string
	tls  *tls.Config
	http *http.Client

	// Guarded by mu.
	mu      sync.Mutex
	conns   []net.Conn
	sockets []*websocket.Conn // on some of conns; the garbage collector would close them
}

func newCaller(relay *server.Server) *caller {
	config := relay.TLS()
	config.CurvePreferences = []tls.CurveID{tls.X25519} // the cheapest: handshakes are not measured
	transport := &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: 64, DisableCompression: true}
	return &caller{addr: relay.Addr, tls: config, http: &http.Client{Transport: transport}}
}

// close resets all connections, so that the relay reads nothing more from them.
func (c *caller) close() {
	c.http.CloseIdleConnections()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		_ = conn.Close()
	}
	for _, ws := range c.sockets {
		_ = ws.CloseNow()
	}
	c.conns, c.sockets = nil, nil
}

// post sends a body. Any status but 2xx is an error.
func (c *caller) post(ctx context.Context, grant, path string, header http.Header, body []byte) error {
	return exchange(ctx, c.http, http.MethodPost, "https://"+c.addr+path, withToken(header, tokenOf(grant)), body, io.Discard)
}

// get copies an answer to out. Any status but 2xx is an error.
func (c *caller) get(ctx context.Context, grant, path string, out io.Writer) error {
	return exchange(ctx, c.http, http.MethodGet, "https://"+c.addr+path, withToken(http.Header{}, tokenOf(grant)), nil, out)
}

// withToken returns a copy of a header that has a bearer token too.
func withToken(header http.Header, token string) http.Header {
	header = header.Clone()
	header.Set("Authorization", "Bearer "+token)
	return header
}

// exchange makes a request, and copies the answer to out. Any status but 2xx is an error.
func exchange(ctx context.Context, c *http.Client, method, url string, header http.Header, body []byte, out io.Writer) error {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header = header
	answer, err := c.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode/100 != 2 {
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 300))
		return fmt.Errorf("%s: %s: %s", r.URL.Path, answer.Status, bytes.TrimSpace(text))
	}
	_, err = io.Copy(out, answer.Body)
	return err
}

// link is a connection that stays open until its caller closes.
type link struct {
	*tls.Conn
	in *bufio.Reader
}

// dial opens a connection whose deadline is callTimeout away.
func (c *caller) dial() (*tls.Conn, error) {
	conn, err := net.DialTimeout("tcp", c.addr, callTimeout)
	if err != nil {
		return nil, err
	}
	_ = conn.(*net.TCPConn).SetLinger(0)
	_ = conn.SetDeadline(time.Now().Add(callTimeout))
	c.mu.Lock()
	c.conns = append(c.conns, conn)
	c.mu.Unlock()
	return tls.Client(conn, c.tls), nil
}

// open sends the head of a request on a new link.
func (c *caller) open(head []byte) (link, error) {
	secure, err := c.dial()
	if err != nil {
		return link{}, err
	}
	_, err = secure.Write(head)
	return link{secure, bufio.NewReader(secure)}, err
}

// expect reads the head of an answer, which must have this status.
func (l link) expect(status int) error {
	answer, err := http.ReadResponse(l.in, nil)
	if err == nil && answer.StatusCode != status {
		return errors.New(answer.Status)
	}
	return err
}

// openSocket is a WebSocket that stays open until its caller closes.
type openSocket struct {
	ws  *websocket.Conn
	raw *tls.Conn // takes whole frames, many in one write
}

// socket opens a WebSocket without a deadline. It sends the texts, and reads up to
// the first frame of the type ready.
func (c *caller) socket(grant, ready string, texts ...string) (s openSocket, err error) {
	s.raw, err = c.dial()
	if err != nil {
		return s, err
	}
	transport := &http.Transport{DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return s.raw, nil }}
	s.ws, _, err = websocket.Dial(context.Background(), "wss://"+c.addr+"/socket", &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: transport}, HTTPHeader: http.Header{"Authorization": {"Bearer " + tokenOf(grant)}},
	})
	if err == nil {
		c.mu.Lock()
		c.sockets = append(c.sockets, s.ws)
		c.mu.Unlock()
		s.ws.SetReadLimit(maxFrameBytes)
		_, err = s.raw.Write(load.Messages(texts...))
	}
	var text []byte
	for err == nil && !bytes.Contains(text, []byte(`"type":"`+ready+`"`)) {
		text, err = s.next()
		if bytes.Contains(text, []byte(`"type":"error"`)) {
			err = errors.New(string(text))
		}
	}
	if err != nil {
		return s, fmt.Errorf("a socket of %s: %w", grant, err)
	}
	return s, s.raw.SetDeadline(time.Time{})
}

// next returns the next message.
func (s openSocket) next() ([]byte, error) {
	_, text, err := s.ws.Read(context.Background())
	return text, err
}

// discard reads until the socket ends.
func (s openSocket) discard() {
	for {
		_, message, err := s.ws.Reader(context.Background())
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, message) // the next Reader fails too
	}
}

// The first messages of sockets.
const (
	emitterHello  = `{"type":"hello","versions":["0.1"],"role":"emitter"}`
	consumerHello = `{"type":"hello","versions":["0.1"],"role":"consumer"}`
	watchAll      = `{"type":"watch","id":"w"}`
)

// appendEvent appends an event of the agent "extra" on one line. It has no team,
// so of the usual consumers only those of all questions or of everything get it.
func appendEvent(dst []byte, session string, seq int, kind, data string) []byte {
	const format = `{"aep":"0.1","id":"%s.%d","type":%q,"time":%q,"source":"aep://extra-host/agent","agent":"extra",` +
		`"session":%[1]q,"seq":%[2]d,"capture":"redacted","data":%[5]s}` + "\n"
	return fmt.Appendf(dst, format, session, seq, kind, time.Now().UTC().Format(time.RFC3339), data)
}

// appendQuestion appends a question. One whose seq is 0 begins its session.
func appendQuestion(dst []byte, session string, seq int) []byte {
	return appendEvent(dst, session, seq, "attention.requested", `{"kind":"permission","prompt":"Deploy?"}`)
}

// toolCalls returns an OTLP export of tool calls, each in a trace of its own. The
// traces' numbers follow first.
func toolCalls(first, count int) []byte {
	const span = `{"traceId":"%032x","spanId":"0101010101010101","startTimeUnixNano":"%d","endTimeUnixNano":"%[2]d",` +
		`"attributes":[{"key":"gen_ai.operation.name","value":{"stringValue":"execute_tool"}}]},`
	var spans []byte
	for i := range count {
		spans = fmt.Appendf(spans, span, first+i+1, time.Now().UnixNano())
	}
	return exportOf(spans)
}

// exportOf returns an OTLP export of spans that each end with a comma.
func exportOf(spans []byte) []byte {
	return fmt.Appendf(nil, `{"resourceSpans":[{"scopeSpans":[{"spans":[%s]}]}]}`, spans[:len(spans)-1])
}
