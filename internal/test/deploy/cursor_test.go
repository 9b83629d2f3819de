package deploy

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/roundrobin"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// cursorPage has no code for resuming. Its last line reports to the test.
const cursorPage = `<!doctype html><script>
const seen = [];
const source = new EventSource(%q + "&cursor=now");
source.onmessage = (e) => seen.push(e.data);
source.addEventListener("gap", (e) => seen.push(e.data));
setInterval(() => fetch("/seen", { method: "POST", body: seen.join("\n") }), 100);
</script>`

// openCursorPage returns a function that lists what the page has seen.
func openCursorPage(t *testing.T, url string) (seen func() []string) {
	var mu sync.Mutex
	var longest string // reports may overtake each other
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintf(w, cursorPage, url) })
	mux.HandleFunc("POST /seen", func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		if err == nil && len(body) > len(longest) {
			longest = string(body)
		}
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	nodetest.OpenPage(t, strings.Replace(server.URL, "127.0.0.1", "dashboard.example", 1))
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return strings.FieldsFunc(longest, func(r rune) bool { return r == '\n' })
	}
}

// gate is a listener that holds new connections while it is locked.
type gate struct {
	net.Listener
	sync.Mutex
}

func (g *gate) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	g.Lock()
	defer g.Unlock()
	return conn, err
}

func (g *gate) hold(f func()) {
	g.Lock()
	defer g.Unlock()
	f()
}

// Covers R830, R834.
func TestBrowserCursorOutlastsKills(t *testing.T) {
	nodetest.Chromium(t)
	t.Parallel()
	seesAllThroughKills(t, false, "SLUICE_DATA="+t.TempDir())
}

// Covers R830, R834.
func TestBrowserCursorMovesInCluster(t *testing.T) {
	nodetest.Chromium(t)
	t.Parallel()
	seesAllThroughKills(t, true, "SLUICE_CLUSTER="+natstest.Start(t, 1).URL())
}

// seesAllThroughKills kills the relay that serves a page, twice. Each time the
// page returns to another one, which has taken more events than its buffers hold.
// If overlap is set, that relay starts before the kill.
func seesAllThroughKills(t *testing.T, overlap bool, log string) {
	const sessions = 50
	var addrs []string
	for range 3 {
		addrs = append(addrs, "127.0.0.1:"+testrelay.FixedPort(t))
	}
	start := func(addr string) (kill func()) {
		_, port, _ := net.SplitHostPort(addr)
		p := testrelay.SpawnKilled(t, log, "AEP_PORT="+port, "AEP_TOKEN="+testToken, "SLUICE_HISTORY=16MiB", "AEP_BUFFER=2")
		poll.Until(t, "a ready relay", func() bool { return request(t, addr, "GET", "/readyz").Status == http.StatusOK })
		return p.Kill
	}
	var want []string
	publish := func(addr string, requests int) {
		for range requests {
			first := len(want)
			for n := first; n < first+7; n++ {
				want = append(want, event(fmt.Sprint("s", n%sessions), uint64(n/sessions)))
			}
			(&deployment{t: t, back: addr}).post(want[first:]...)
		}
	}

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	front := &gate{Listener: ln}
	go func() { _ = roundrobin.Serve(front, addrs) }() // until the listener is closed
	kill := start(addrs[0])
	seen := openCursorPage(t, "http://"+ln.Addr().String()+streamTarget)
	awaitAll := func() {
		var got []string
		poll.Check(t, "the page to see all events", func() bool { got = seen(); return len(got) >= len(want) })
		same := 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the page has %d of %d events, and after the first %d: %.400s", len(got), len(want), same, strings.Join(got[same:], "\n"))
		}
	}
	poll.Until(t, "the page to connect", func() bool { return (&deployment{t: t, back: addrs[0]}).subscribers() == 1 })

	for i, next := range addrs[1:] {
		publish(addrs[i], 2) // most sessions begin while the page is away
		awaitAll()
		front.hold(func() {
			killOld := kill
			if overlap {
				kill = start(next)
			}
			publish(addrs[i], 2) // the page may have any part of these
			if killOld(); !overlap {
				kill = start(next)
			}
			publish(next, 30)
		})
	}
	awaitAll()
	publish(addrs[2], 2)
	awaitAll()
}
