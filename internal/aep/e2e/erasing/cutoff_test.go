package erasing

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// link carries a node's connections to NATS. While it is locked, their bytes wait.
type link struct {
	sync.RWMutex
	url string
}

func newLink(t *testing.T, nats string) *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	l := &link{url: "nats://" + listener.Addr().String()}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", strings.TrimPrefix(nats, "nats://"))
			if err != nil {
				_ = near.Close()
				continue
			}
			go l.carry(near, far)
			go l.carry(far, near)
		}
	}()
	return l
}

func (l *link) carry(from, to net.Conn) {
	defer to.Close()
	for buf := make([]byte, 32<<10); ; {
		n, err := from.Read(buf)
		l.RLock()
		_, _ = to.Write(buf[:n]) // the other direction notices a failure
		l.RUnlock()
		if err != nil {
			return
		}
	}
}

// cut stops the link until heal is called.
func (l *link) cut(t *testing.T) (heal func()) {
	l.Lock()
	heal = sync.OnceFunc(l.Unlock)
	t.Cleanup(heal)
	return heal
}

func startLinkedNodes(t *testing.T) (good, lonely *node, l *link) {
	nats := natstest.Start(t, 1).URL()
	l = newLink(t, nats)
	good = newNode(t, withHistory, "SLUICE_CLUSTER="+nats).start(program)
	lonely = newNode(t, withHistory, "SLUICE_CLUSTER="+l.url).start(program)
	return good, lonely, l
}

// Covers R3920, R3921, R3924.
func TestANodeThatIsCutOffWithholdsUntilItHasTheErasureInCluster(t *testing.T) {
	t.Parallel()
	good, lonely, l := startLinkedNodes(t)
	lonely.publish("acme", formerMark)
	lonely.fillOwnFiles("acme", formerMark)
	heal := l.cut(t)
	erased := good.eraseAt()
	good.reloadErased(erased)
	good.publish("acme", nextMark)
	lonely.reloadErased(erased)
	fixture.WantStatusText(t, "while it is cut off", lonely.do("acme", "GET /sessions", ""), 503, "name was erased")
	lonely.awaitLog("a fleet is withheld, because")

	heal()
	poll.Until(t, "the next customer's sessions", func() bool {
		list := string(lonely.do("acme", "GET /sessions", "").Body)
		if strings.Contains(list, formerMark) {
			t.Fatalf("the next owner got %s", list)
		}
		return strings.Contains(list, nextMark+"-session")
	})
	lonely.wantMarks("acme", nextMark)
	lonely.awaitLog("a withheld fleet is served again")
}

// The node holds nothing when it checks, and gets the former customer's events afterwards.
//
// Covers R3922.
func TestLateEventsDoNotReachTheNextOwnerInCluster(t *testing.T) {
	t.Parallel()
	good, lonely, l := startLinkedNodes(t)
	poll.Until(t, "the node knows that it has no kept questions", func() bool {
		return lonely.do("plain", "GET /questions?state=open", "").Status == 200
	})
	heal := l.cut(t)
	good.publish("acme", formerMark)
	lonely.reloadErased(good.eraseAt())
	poll.Until(t, "the check", func() bool { return lonely.do("acme", "GET /.well-known/aep", "").Status == 200 })
	stream := lonely.open("acme", "/stream")

	heal()
	for {
		b, err := stream.Next(poll.Patience)
		fixture.NoError(t, err)
		if strings.Contains(b.Raw, formerMark) {
			t.Fatalf("the next owner got %s", b.Raw)
		}
		if strings.Contains(b.Raw, ": history-reset") {
			break
		}
	}
	lonely.awaitServed()
	lonely.wantMarks("acme")
}

// startExport sends a span of the former customer, once the node has accepted the request's head.
func (n *node) startExport(id int) (answer *bufio.Reader) {
	n.t.Helper()
	conn, err := net.Dial("tcp", n.Addr)
	fixture.NoError(n.t, err)
	n.t.Cleanup(func() { _ = conn.Close() })
	body := relaytest.Traces(relaytest.ChatSpan(formerMark, id))
	_, err = fmt.Fprintf(conn, "POST /v1/traces HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nExpect: 100-continue\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n", token("acme"), len(body))
	fixture.NoError(n.t, err)
	answer = bufio.NewReader(conn)
	wantStatus(n.t, answer, 100)
	_, err = fmt.Fprint(conn, body)
	fixture.NoError(n.t, err)
	return answer
}

func wantStatus(t *testing.T, answer *bufio.Reader, status int) {
	t.Helper()
	r, err := http.ReadResponse(answer, nil)
	fixture.NoError(t, err)
	if r.StatusCode != status {
		t.Fatalf("got %s, want %d", r.Status, status)
	}
}

// The node has totals that it has not saved. One export waits for the history, and another
// for the first one's turn.
//
// Covers R3545, R4421.
func TestExportsAndTotalsOfACutOffNodeDoNotReachTheNextOwnerInCluster(t *testing.T) {
	t.Parallel()
	good, lonely, l := startLinkedNodes(t)
	lonely.publish("acme", formerMark)
	heal := l.cut(t)
	exports := []*bufio.Reader{lonely.startExport(1), lonely.startExport(2)}
	good.eraseAt()
	good.publish("acme", nextMark)

	heal()
	for _, answer := range exports {
		wantStatus(t, answer, 503)
	}
	poll.Until(t, "the next customer's sessions", func() bool {
		return strings.Contains(string(lonely.do("acme", "GET /sessions", "").Body), nextMark+"-session")
	})
	lonely.wantMarks("acme", nextMark)
	fixture.NoError(t, lonely.Stop()) // it saves what it has
	lonely.start(program).wantMarks("acme", nextMark)
	good.wantMarks("acme", nextMark)
}
