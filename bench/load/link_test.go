//go:build linux

package load

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// newTLSHub returns a hub whose clients speak TLS.
func newTLSHub(t *testing.T) *hub {
	h, ca := newHub(t), testcert.NewCA()
	pair := ca.Issue(time.Now().Add(time.Hour), "t")
	h.ln = tls.NewListener(h.ln, &tls.Config{Certificates: []tls.Certificate{*pair.TLS()}})
	h.tls = &tls.Config{RootCAs: ca.Pool(), ServerName: "t"}
	return h
}

func handshakeCoroutines() int {
	stacks := make([]byte, 4<<20)
	return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "load.(*link).establish.func")
}

// The one write to each consumer is many records and several reads long.
func TestTLSDeliversEverythingWithoutGoroutines(t *testing.T) {
	const events = 20_000
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		h := newTLSHub(t)
		h.tls.MaxVersion = version
		var frames []byte
		h.publish = func(n, _ int, _ []byte) {
			if frames = append(frames, event(n)...); n == events-1 {
				for _, p := range h.consumers {
					p.send(frames)
				}
			}
		}
		c := h.connect(ws(3))
		out := mustRun(t, c, Load{Publisher: testPublisher, Events: events})
		if faultsOf(out) != (faults{}) || out.Deliveries != 3*events || handshakeCoroutines() > 0 {
			t.Errorf("version %x: %d coroutines, %+v", version, handshakeCoroutines(), out)
		}
	}
}

func TestTLSConsumerIsLostAfterItsLastEvent(t *testing.T) {
	for name, end := range map[string]func(*tls.Conn){
		"close_notify": func(c *tls.Conn) { _ = c.CloseWrite() },
		"bad record":   func(c *tls.Conn) { _, _ = c.NetConn().Write([]byte("\x17\x03\x03\x00\x01x")) },
	} {
		h := newTLSHub(t)
		h.publish = func(n, _ int, _ []byte) {
			if n == 0 {
				h.broadcast(n)
				end(h.consumers[0].Conn.(*tls.Conn))
			}
		}
		out := mustRun(t, h.connect(ws(1)), Load{Publisher: testPublisher, Events: 2})
		if faultsOf(out) != (faults{Lost: 1, ConnsLost: 1}) || out.Deliveries != 1 {
			t.Errorf("%s: %+v", name, out)
		}
	}
}

// LOAD-6
func TestFailedTLSConnectLeavesNoCoroutine(t *testing.T) {
	h := newTLSHub(t)
	_, err := h.client(Options{TLS: &tls.Config{ServerName: "t", RootCAs: testcert.NewCA().Pool()}}).Connect(t.Context(), []Class{ws(20)})
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok || !errors.Is(err, ErrRefused) || handshakeCoroutines() > 0 {
		t.Errorf("another authority: %v, %d coroutines", err, handshakeCoroutines())
	}
	mute := newHub(t)
	mute.start.Do(func() {}) // it never accepts
	_, err = mute.client(Options{TLS: h.tls, Timeout: time.Millisecond}).Connect(t.Context(), []Class{ws(3)})
	if !errors.Is(err, ErrTimeout) || handshakeCoroutines() > 0 {
		t.Errorf("no answer: %v, %d coroutines", err, handshakeCoroutines())
	}
}

func TestReconnectReplacesEveryConnection(t *testing.T) {
	const over = 50 * time.Millisecond
	h := newTLSHub(t)
	c := h.connect(ws(5), sse(5))
	stats, err := c.Reconnect(t.Context(), over)
	if err != nil || stats.Consumers != 10 || stats.Wall < over*9/10 {
		t.Fatalf("%+v, %v", stats, err)
	}
	h.set(func() {
		for _, p := range h.consumers[:10] {
			if _, err := p.in.ReadByte(); err == nil {
				t.Error("an old connection is open")
			}
		}
		h.consumers = h.consumers[10:]
	})
	if out := mustRun(t, c, Load{Publisher: testPublisher, Events: 3}); faultsOf(out) != (faults{}) || out.Deliveries != 30 {
		t.Errorf("%+v", out)
	}
}

// The bodies are larger than a socket's buffers.
func TestIngestAndProberSpeakTLS(t *testing.T) {
	probed := make(chan struct{}, 1)
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n, _ := io.Copy(io.Discard, r.Body); r.Method == http.MethodGet {
			select {
			case probed <- struct{}{}:
			default:
			}
		} else if n != r.ContentLength {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer s.Close()
	addr, config := s.Listener.Addr().String(), s.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	config.ServerName = "127.0.0.1"
	out, err := Ingest(t.Context(), IngestLoad{Addr: addr, TLS: config, Conns: 2, Requests: 4, Body: func(dst []byte, _ int) []byte {
		return append(append(dst, "POST / HTTP/1.1\r\nHost: t\r\nContent-Length: 8000000\r\n\r\n"...), make([]byte, 8_000_000)...)
	}})
	if err != nil || out.Requests != 4 || out.Failed != 0 {
		t.Errorf("%+v, %v", out, err)
	}
	p := StartProber(addr, config, "/", time.Second, testTimeout)
	<-probed
	if probes := p.Stop(); probes.Failed != 0 {
		t.Error(probes.Err)
	}
}

func TestHangSendsNothingHalfAndAllOfAHello(t *testing.T) {
	h := newHub(t)
	hanging, err := Hang(h.addr(), &tls.Config{ServerName: "t"}, 3)
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	if open := hanging.Open(); open != 3 {
		t.Errorf("%d are open, want 3", open)
	}
	var sent [][]byte
	for _, client := range hanging.conns {
		_ = client.CloseWrite()
		nc, err := h.ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if from := nc.RemoteAddr().(*net.TCPAddr).IP.String(); !strings.HasPrefix(from, "127.0.1.") {
			t.Errorf("a connection from %s", from)
		}
		b, _ := io.ReadAll(nc)
		sent = append(sent, b)
		_ = nc.Close()
	}
	hello := sent[2]
	if len(sent[0]) != 0 || !slices.Equal(sent[1], hello[:len(hello)/2]) || len(hello) != 5+int(hello[3])<<8+int(hello[4]) {
		t.Errorf("sent %x", sent)
	}
	poll.Until(t, "all are closed", func() bool { return hanging.Open() == 0 })
}
