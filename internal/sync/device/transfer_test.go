package device

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// badLine is a scripted relay behind a bad network. It runs in simulated time.
type badLine struct {
	rate     int           // bytes a second, shared by all transfers
	cutBytes int           // a connection is cut after so many bytes of bodies; 0 for never
	cutTime  time.Duration // a connection is cut after so long; 0 for never
	buffered bool          // an upload vanishes into a buffer at once
	events   []string      // what pulls return

	wire chan struct{} // held while bytes cross
	mu   sync.Mutex
	// Guarded by mu.
	pushed int
	limits []int // of pulls
}

// onLine runs a test with a device whose own transport dials a badLine.
func onLine(t *testing.T, name string, n *badLine, test func(*testing.T, *badLine, *link, *remote)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n.wire = make(chan struct{}, 1)
			var conns sync.WaitGroup
			t.Cleanup(conns.Wait)
			d := makeDevice(t, owner(t), "a", newClock().is(Options{}))
			join(t, d, "http://relay.test")
			l := d.newLink(relayOf(t, d), true, nil)
			_, r, err := l.open()
			if err != nil {
				t.Fatal(err)
			}
			transport := r.http.Transport.(*http.Transport)
			transport.Proxy = nil
			transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				conns.Go(func() { n.serve(far) })
				return near, nil
			}
			test(t, n, l, r)
		})
	})
}

// serve answers the requests of one connection.
func (n *badLine) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	began, total := time.Now(), 0
	carry := func(to io.Writer, from io.Reader) bool {
		for {
			count, err := io.CopyN(to, from, int64(min(n.rate, 4<<10)))
			n.wire <- struct{}{}
			time.Sleep(time.Duration(count) * time.Second / time.Duration(n.rate))
			<-n.wire
			total += int(count)
			closed := conn.SetDeadline(time.Time{}) != nil
			if closed || n.cutBytes > 0 && total > n.cutBytes || n.cutTime > 0 && time.Since(began) > n.cutTime {
				return false
			}
			if err != nil {
				return errors.Is(err, io.EOF)
			}
		}
	}
	for in := bufio.NewReader(conn); ; {
		req, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		var buffer, body bytes.Buffer
		if n.buffered {
			_, _ = buffer.ReadFrom(req.Body)
		}
		if !carry(&body, io.MultiReader(&buffer, req.Body)) {
			return
		}
		answer := n.answer(req, body.Bytes())
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", len(answer))
		if !carry(conn, strings.NewReader(answer)) {
			return
		}
	}
}

func (n *badLine) answer(req *http.Request, body []byte) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch routes[req.Method+" "+req.URL.Path] {
	case "push":
		count := len(pushed(body))
		n.pushed += count
		return fmt.Sprintf(`{"accepted":%d}`, count)
	case "pull", "wait":
		after, _ := strconv.Atoi(req.FormValue("after"))
		limit, _ := strconv.Atoi(req.FormValue("limit"))
		n.limits = append(n.limits, limit)
		next := min(after+limit, len(n.events))
		return pageOf(strconv.Itoa(next), n.events[after:next]...)
	}
	if req.Method == http.MethodGet {
		return strings.Repeat("c", maxSealedBytes)
	}
	return "{}"
}

// filler returns count envelopes of about size bytes that cannot be opened.
func filler(count, size int) []string {
	return slices.Repeat([]string{`{"eventId":"` + strings.Repeat("x", size) + `"}`}, count)
}

// badLines returns networks over which everything must sync.
func badLines() map[string]*badLine {
	return map[string]*badLine{
		"slow":            {rate: 1 << 10},
		"slow, buffered":  {rate: 1 << 10, buffered: true},
		"cut after bytes": {rate: 1 << 20, cutBytes: 300 << 10},
		"cut after time":  {rate: 8 << 10, cutTime: time.Minute},
	}
}

// pullAll pulls every event of the line's relay.
func (n *badLine) pullAll(t *testing.T, r *remote) {
	t.Helper()
	for count, after := 0, ""; count < len(n.events); {
		p, err := r.pull(t.Context(), after, 1000)
		if err != nil {
			t.Fatalf("after %d events: %v", count, err)
		}
		count, after = count+len(p.events), p.next
	}
}

// Covers D42.
func TestPullOverBadLine(t *testing.T) {
	for _, events := range [][]string{filler(1000, 1<<10), filler(5, 200<<10)} {
		for name, n := range badLines() {
			n.events = events
			onLine(t, fmt.Sprint(name, "/", len(events)), n, func(t *testing.T, n *badLine, _ *link, r *remote) {
				n.pullAll(t, r)
				if len(n.limits) > 12 {
					t.Errorf("too many requests, with the limits %v", n.limits)
				}
			})
		}
	}
}

// Covers D42.
func TestPagesGrowAgain(t *testing.T) {
	n := &badLine{rate: 1 << 20, cutBytes: 300 << 10, events: append(filler(3, 200<<10), filler(6000, 1)...)}
	onLine(t, "small events after large ones", n, func(t *testing.T, n *badLine, _ *link, r *remote) {
		n.pullAll(t, r)
		if n.limits[1] != 1 || n.limits[len(n.limits)-1] != 1000 {
			t.Errorf("limits %v, want a drop to 1 and a return to 1000", n.limits)
		}
	})
}

// Covers D42.
func TestLongPollWithLargePage(t *testing.T) {
	onLine(t, "slow", &badLine{rate: 1 << 10, events: filler(3, 100<<10)}, func(t *testing.T, _ *badLine, _ *link, r *remote) {
		if p, _, err := r.wait(t.Context(), "", 1000, waitTime); err != nil || len(p.events) != 3 {
			t.Errorf("%d events, %v", len(p.events), err)
		}
	})
}

// Covers D42.
func TestTricklingRelayTimesOut(t *testing.T) {
	f := func(rate int, within time.Duration, want string) {
		onLine(t, want, &badLine{rate: rate, events: filler(1, 8<<20)}, func(t *testing.T, _ *badLine, _ *link, r *remote) {
			began := time.Now()
			_, err := r.pull(t.Context(), "", 1000)
			if took := time.Since(began); !strings.Contains(fmt.Sprint(err), want) || took > within {
				t.Errorf("after %v: %v", took, err)
			}
		})
	}
	f(1, 3*time.Minute, "slower than 4096 bytes")
	f(1<<10, 3*time.Hour, "longer than 1h")
}

// Without a Content-Length, a cut looks like the end of the response.
// Covers D42.
func TestTruncatedPageShrinks(t *testing.T) {
	d, s, _ := scripted(t, Options{})
	by := d.author(t)
	n := &badLine{events: []string{by.event(), by.event(), by.event(), by.event()}}
	s.on("pull", func(w http.ResponseWriter, r *http.Request, _ []byte) {
		_, _ = io.CopyN(w, strings.NewReader(n.answer(r, nil)), int64(3*len(n.events[0])))
	})
	if r := synced(t, d); r.Rows != 4 {
		t.Errorf("%+v", r)
	}
}

// Covers D42.
func TestSilentRelayTimesOut(t *testing.T) {
	onLine(t, "push", &badLine{rate: 1, buffered: true}, func(t *testing.T, _ *badLine, _ *link, r *remote) {
		began := time.Now()
		err := r.push(t.Context(), [][]byte{make([]byte, 1000)})
		if took := time.Since(began); !strings.Contains(fmt.Sprint(err), "no response within") || took > time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// Covers D42.
func TestPushOverBadLine(t *testing.T) {
	for name, n := range badLines() {
		onLine(t, name, n, func(t *testing.T, n *badLine, l *link, _ *remote) {
			sizes := []int{150 << 10, 10, 10, 150 << 10, 100 << 10, 10}
			for i, size := range sizes {
				put(t, l.d, fmt.Sprint(i), strings.Repeat("x", size))
			}
			if err := l.push(t.Context()); err != nil || n.pushed != len(sizes) {
				t.Errorf("%d events arrived, %v", n.pushed, err)
			}
		})
	}
}

// Covers D42.
func TestChunksOverBadLine(t *testing.T) {
	for _, upload := range []bool{true, false} {
		for name, n := range badLines() {
			onLine(t, fmt.Sprint(name, "/upload=", upload), n, func(t *testing.T, _ *badLine, _ *link, r *remote) {
				err := inParallel(t.Context(), 2*poolPlaces, func(ctx context.Context, _ int) error {
					if upload {
						return r.putBlob(ctx, ctx, "hash", make([]byte, maxSealedBytes))
					}
					_, err := r.getBlob(ctx, "hash", maxSealedBytes)
					return err
				})
				if err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// The line carries one chunk before it is cut, but not two. The third download
// begins just before the others are cut, so it is in transit when they try again.
// Covers D42.
func TestChunkThatSharedTheLineIsRepeated(t *testing.T) {
	onLine(t, "cut after time", badLines()["cut after time"], func(t *testing.T, n *badLine, _ *link, r *remote) {
		delays := []time.Duration{0, 0, n.cutTime - time.Second}
		err := inParallel(t.Context(), len(delays), func(ctx context.Context, i int) error {
			time.Sleep(delays[i])
			_, err := r.getBlob(ctx, "hash", maxSealedBytes)
			return err
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// An upload's connection goes silent, and then a download is cut. The upload neither
// delays the second attempt, nor is it a reason for a third.
// Covers D42.
func TestChunkIsCutBesideSilentUpload(t *testing.T) {
	f := func(cuts int64, wantFailure bool) {
		onLine(t, fmt.Sprint(cuts, " cuts"), &badLine{rate: 1 << 20}, func(t *testing.T, _ *badLine, _ *link, r *remote) {
			var dials atomic.Int64
			transport := r.http.Transport.(*http.Transport)
			dial := transport.DialContext
			transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
				earlier := dials.Add(1) - 1
				if earlier > cuts {
					return dial(ctx, network, address)
				}
				near, far := net.Pipe()
				if earlier > 0 {
					_ = far.Close()
				}
				return near, nil
			}
			go func() { _ = r.putBlob(t.Context(), t.Context(), "hash", make([]byte, maxSealedBytes)) }()
			synctest.Wait()

			began := time.Now()
			_, err := r.getBlob(t.Context(), "hash", maxSealedBytes)
			if took := time.Since(began); (err != nil) != wantFailure || took > time.Second {
				t.Errorf("after %v and %d connections: %v", took, dials.Load(), err)
			}
		})
	}
	f(1, false)
	f(2, true)
}

// Covers D42.
func TestSilentRelayFailsChunksAfterTwoTimeouts(t *testing.T) {
	onLine(t, "silent", &badLine{}, func(t *testing.T, _ *badLine, _ *link, r *remote) {
		r.http.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
			near, _ := net.Pipe()
			return near, nil
		}
		began := time.Now()
		err := inParallel(t.Context(), poolPlaces, func(ctx context.Context, i int) error {
			time.Sleep(time.Duration(i) * time.Second)
			_, err := r.getBlob(ctx, "hash", maxSealedBytes)
			return err
		})
		if took := time.Since(began); !strings.Contains(fmt.Sprint(err), "no response within") || took >= 3*shortTime {
			t.Errorf("after %v: %v", took, err)
		}
	})
}
