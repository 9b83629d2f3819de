package edge

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

func TestMain(m *testing.M) { os.Exit(fixture.Main(m)) }

var authority = testcert.NewCA()

// issue returns a certificate for loopback that is valid for some days.
func issue(days int) testcert.Pair {
	return authority.Issue(time.Now().AddDate(0, 0, days), "localhost", "127.0.0.1")
}

// rig is a relay with a TLS listener. The fixture's methods use the plain one.
type rig struct {
	*fixture.Relay
	t       *testing.T
	tlsAddr string
}

// withFiles returns settings (NAME=value) and those of a certificate in dir.
func withFiles(dir string, settings ...string) map[string]string {
	cert, key := issue(90).Write(dir)
	return environment(append([]string{"SLUICE_TLS_CERT=" + cert, "SLUICE_TLS_KEY=" + key, "SLUICE_TLS_PORT=0"}, settings...)...)
}

func environment(settings ...string) map[string]string {
	env := map[string]string{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		env[name] = value
	}
	return env
}

func start(t *testing.T, settings ...string) *rig {
	t.Helper()
	return startWith(t, withFiles(t.TempDir(), settings...))
}

func startWith(t *testing.T, env map[string]string) *rig {
	t.Helper()
	f := fixture.Start(t, env)
	return &rig{f, t, f.Server.TLSAddr()}
}

// link says how a client connects.
type link struct {
	plain     bool   // to the plain listener
	header    string // of the PROXY protocol
	recvBytes int
}

// dial connects and sends the header, but makes no handshake.
func (r *rig) dial(l link) *relaytest.Conn {
	r.t.Helper()
	addr := r.tlsAddr
	if l.plain {
		addr = r.Addr
	}
	c, err := relaytest.DialRecvBuf(addr, l.recvBytes)
	fixture.NoError(r.t, err)
	r.t.Cleanup(func() { _ = c.Close() })
	if l.header != "" {
		fixture.NoError(r.t, c.SendString(l.header))
	}
	return c
}

func (r *rig) connect(l link) *relaytest.Conn {
	r.t.Helper()
	c := r.dial(l)
	if !l.plain {
		_, err := c.StartTLS(trusting())
		fixture.NoError(r.t, err)
	}
	return c
}

func trusting() *tls.Config { return &tls.Config{RootCAs: authority.Pool(), ServerName: "localhost"} }

// served makes a handshake and returns the relay's certificate.
func (r *rig) served(config *tls.Config) (*x509.Certificate, error) {
	c := r.dial(link{})
	defer c.Close()
	state, err := c.StartTLS(config)
	if err != nil {
		return nil, err
	}
	return state.PeerCertificates[0], nil
}

// ask sends a request on a new connection and reads the answer.
func (r *rig) ask(l link, request string) *relaytest.Response {
	r.t.Helper()
	c := r.connect(l)
	defer c.Close()
	fixture.NoError(r.t, c.SendString(request))
	return r.answer(c)
}

func (r *rig) answer(c *relaytest.Conn) *relaytest.Response {
	r.t.Helper()
	response, err := c.ReadResponse("GET", poll.Patience)
	fixture.NoError(r.t, err)
	return response
}

// stream opens GET /stream?query and reads its first block.
func (r *rig) stream(l link, query string) *relaytest.Stream {
	r.t.Helper()
	s, err := r.connect(l).OpenStream(r.Addr, "/stream?"+query, relaytest.StreamOptions{Token: r.Token})
	fixture.NoError(r.t, err)
	if b, err := s.Next(poll.Patience); s.Response.Status != 200 || err != nil || !strings.Contains(b.Raw, ": open ") {
		r.t.Fatalf("the stream starts with %d %q, %v", s.Response.Status, b.Raw, err)
	}
	return s
}

// upgrade opens a WebSocket.
func (r *rig) upgrade(l link, target string, headers ...string) *relaytest.WS {
	r.t.Helper()
	c := r.connect(l)
	fixture.NoError(r.t, c.SendString(relaytest.HandshakeRequest(r.Addr, target, relaytest.WSOptions{Token: r.Token, Headers: headers})))
	w, err := c.Upgraded(poll.Patience)
	fixture.NoError(r.t, err)
	return w
}

// socket opens a WebSocket of AEP and exchanges hellos.
func (r *rig) socket(l link) *fixture.Socket {
	r.t.Helper()
	w := &fixture.Socket{WS: r.upgrade(l, "/socket"), T: r.t}
	w.Say(fixture.HelloBoth)
	w.Frame("hello")
	return w
}

// wantEvents reads events from a stream, whose seq must count from first to before end.
func (r *rig) wantEvents(s *relaytest.Stream, first, end int) {
	r.t.Helper()
	for seq := first; seq < end; {
		b, err := s.Next(poll.Patience)
		fixture.NoError(r.t, err)
		if b.IsEvent() {
			r.wantSeq(b.Data, seq)
			seq++
		}
	}
}

func (r *rig) wantSeq(text string, seq int) {
	r.t.Helper()
	if e, err := relaytest.ParseEnvelope(text); err != nil || e.SeqNumber() != uint64(seq) {
		r.t.Fatalf("event %d is %.200s (%v)", seq, text, err)
	}
}

// awaitMetric waits until the sum of a metric's series is want. label, unless it is
// empty, is a label value that selects one of them.
func (r *rig) awaitMetric(name, label string, want float64) {
	r.t.Helper()
	var got float64
	if !poll.Within(poll.Patience, func() bool { got = r.metric(name, label); return got == want }) {
		r.t.Fatalf("%s %s is %v, want %v", name, label, got, want)
	}
}

func (r *rig) metric(name, label string) (sum float64) {
	r.t.Helper()
	snapshot, err := r.Server.Monitor().Snapshot(r.t.Context())
	fixture.NoError(r.t, err)
	for _, m := range snapshot.Metrics() {
		if m.Name == name && (label == "" || len(m.Labels) < 2 || m.Labels[1] == label) {
			sum += cmp.Or(m.Value, float64(m.Reasons[label]))
		}
	}
	return sum
}
