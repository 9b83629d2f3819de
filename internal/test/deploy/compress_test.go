package deploy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	gzipTarget   = streamTarget + "&from=all&compress=1"
	socketTarget = "/socket?access_token=" + testToken
	cleanEnd     = "end"
)

var nodeClients = nodetest.Packages{Names: []string{"ws"}}

// inflater connects a client that asks for all events, compressed. next returns
// the text of its next message, then cleanEnd or what went wrong.
type inflater func(t *testing.T, addr string) (next func() string)

// Covers R721.
func TestGoClientsInflate(t *testing.T) {
	t.Parallel()
	eachRoute(t, goStream, ownStream, ownSocket, goStream, ownSocket)
}

// Covers R720.
func TestCompressOffKeepsStreamsPlain(t *testing.T) {
	t.Parallel()
	f := startRelay(t, "SLUICE_COMPRESS=off")
	f.block(f.stream("/stream?compress=1", f.back), ": open ")
}

func TestBrowserNodeAndPythonInflate(t *testing.T) {
	modules := nodeClients.Modules(t)
	t.Run("Chromium", func(t *testing.T) {
		p := openPage(t)
		eachRoute(t, p.inflater("listen", "http://%s"+gzipTarget), p.inflater("follow", "ws://%s"+socketTarget))
	})
	t.Run("Node", func(t *testing.T) {
		node := func(format string, offer map[string]any) inflater {
			return func(t *testing.T, addr string) func() string {
				return printed(nodetest.Run(t, modules, map[string]any{"url": fmt.Sprintf(format, addr), "offer": offer}, "inflate.mjs"))
			}
		}
		socket := "ws://%s" + socketTarget
		eachRoute(t, node("http://%s"+gzipTarget, nil), node(socket, nil),
			node(socket, map[string]any{"serverMaxWindowBits": 10}), node(socket, map[string]any{"serverNoContextTakeover": true}))
	})
	for module, format := range map[string]string{"requests": "http://%s" + gzipTarget, "websockets": "ws://%s" + socketTarget} {
		t.Run("Python "+module, func(t *testing.T) { eachRoute(t, python(t, module, format)) })
	}
}

// eachRoute runs the clients against the relay alone and behind each proxy. With
// auto, so few clients negotiate compression but get their events uncompressed.
func eachRoute(t *testing.T, clients ...inflater) {
	t.Run("auto", func(t *testing.T) {
		f := startRelay(t, "SLUICE_COMPRESS=auto")
		f.front = f.back
		inflateAll(t, f, clients)
	})
	for _, kind := range append([]proxyKind{{name: "direct"}}, proxyKinds...) {
		t.Run(kind.name, func(t *testing.T) {
			f := startRelay(t, "SLUICE_COMPRESS=on")
			if f.front = f.back; kind.configure != nil {
				f.front = startProxy(t, kind, f.back, kind.plain...).addr
			}
			inflateAll(t, f, clients)
		})
	}
}

// inflateAll lets the clients join between bursts of random size and leaves
// their output unread. Then each must have every event, get single events
// without waiting for more, and see a clean end.
func inflateAll(t *testing.T, f *deployment, clients []inflater) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var events []string
	publish := func(n, maxBytes int) []string {
		for range n {
			events = append(events, noisyEvent(random, len(events), maxBytes))
		}
		burst := events[len(events)-n:]
		f.post(burst...)
		return burst
	}
	var readers []func() string
	for _, join := range clients {
		publish(1+random.IntN(8), 500)
		readers = append(readers, join(t, f.front))
	}
	f.awaitSubscribers(int64(len(clients)))
	for range 3 {
		publish(1+random.IntN(16), 500)
		publish(8, 100_000)
	}
	wantTexts(t, readers, events...)
	for _, n := range []int{1, 8, 1} {
		wantTexts(t, readers, publish(n, 500)...)
	}
	go func() { _ = f.shutdown() }() // the deployment reports its error
	wantTexts(t, readers, cleanEnd)
}

// noisyEvent returns an event that compresses badly and is never shed.
func noisyEvent(random *rand.Rand, seq, maxBytes int) string {
	var text []byte
	for range random.IntN(maxBytes / 16) {
		text = fmt.Appendf(text, "%x", random.Uint64())
	}
	return relaytest.Event{Session: "s", Seq: uint64(seq), Severity: "error", Data: `{"text":"é` + string(text) + `"}`}.JSON()
}

// wantTexts checks what each reader gets next, apart from protocol frames.
func wantTexts(t *testing.T, readers []func() string, texts ...string) {
	t.Helper()
	for i, next := range readers {
		for _, want := range texts {
			got := next()
			for strings.HasPrefix(got, "{") && !strings.Contains(got, eventType) {
				got = next()
			}
			if got != want {
				t.Fatalf("client %d got %.300q, want %.300q", i, got, want)
			}
		}
	}
}

// goStream relies on net/http to ask for gzip and to inflate it.
func goStream(t *testing.T, addr string) func() string {
	resp, err := (&http.Client{Timeout: 4 * patience}).Get("http://" + addr + gzipTarget)
	if err != nil || !resp.Uncompressed {
		t.Fatalf("response %+v, %v; want gzip", resp, err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	return dataLines(resp.Body)
}

// remoteRelay returns a client that takes addr for another machine.
func remoteRelay(t *testing.T, addr string) (context.Context, *client.Relay) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	t.Cleanup(cancel)
	transport := &http.Transport{
		DisableCompression: true,
		DialContext:        func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", addr) },
	}
	return ctx, &client.Relay{Base: &url.URL{Scheme: "http", Host: serverName}, Token: testToken, HTTP: &http.Client{Transport: transport}}
}

func ownStream(t *testing.T, addr string) func() string {
	ctx, relay := remoteRelay(t, addr)
	req, err := relay.StreamRequest(ctx, url.Values{"from": {"all"}})
	if err != nil {
		t.Fatal(err)
	}
	resp, err := relay.HTTP.Do(req)
	if err != nil || resp.Header.Get("Content-Encoding") != "gzip" {
		t.Fatalf("response %+v, %v; want gzip", resp, err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	return dataLines(client.StreamBody(resp))
}

func dataLines(body io.Reader) func() string {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, 1<<20)
	return func() string {
		for lines.Scan() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				return data
			}
		}
		if err := lines.Err(); err != nil {
			return err.Error()
		}
		return cleanEnd
	}
}

func ownSocket(t *testing.T, addr string) func() string {
	ctx, relay := remoteRelay(t, addr)
	conn, header, err := client.Dial(ctx, relay.URL("/socket", nil), relay.DialOptions(), nil)
	if err != nil || header.Get("Sec-WebSocket-Extensions") == "" {
		t.Fatalf("header %v, %v; want permessage-deflate", header, err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	conn.SetReadLimit(1 << 20)
	for _, text := range []string{`{"type":"hello","versions":["0.1"],"role":"consumer"}`, `{"type":"subscribe","id":"s","from":"all"}`} {
		if err := conn.Write(ctx, websocket.MessageText, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	return func() string {
		_, text, err := conn.Read(ctx)
		switch {
		case websocket.CloseStatus(err) == websocket.StatusGoingAway:
			return cleanEnd
		case err != nil:
			return err.Error()
		}
		return string(text)
	}
}

// python returns a client that uses the module, or skips the test.
func python(t *testing.T, module, format string) inflater {
	for _, program := range []string{"python3", "/usr/bin/python3"} {
		if exec.Command(program, "-c", "import "+module).Run() == nil {
			return func(t *testing.T, addr string) func() string {
				cmd := exec.Command(program, "testdata/inflate.py", fmt.Sprintf(format, addr))
				cmd.Env = append(cmd.Environ(), "no_proxy=127.0.0.1")
				return printed(nodetest.Start(t, "inflate.py", cmd))
			}
		}
	}
	t.Skipf("Python's package %s is not installed", module)
	return nil
}

func printed(s *nodetest.Script) func() string {
	return func() (text string) { s.Next(&text); return text }
}

func (p *page) inflater(action, format string) inflater {
	return func(t *testing.T, addr string) func() string {
		id := p.newID()
		p.send(t, pageCommand{ID: id, Action: action, URL: fmt.Sprintf(format, addr)})
		t.Cleanup(func() { p.send(t, pageCommand{ID: id, Action: "close"}) })
		return func() string {
			var r pageReport
			poll.Until(t, "the page's next message", func() (ok bool) { r, ok = p.take(id); return ok })
			switch r.Kind {
			case eventType:
				return r.Data
			case "ended", "retrying": // EventSource does not say how a stream ended
				return cleanEnd
			}
			return r.Kind
		}
	}
}
