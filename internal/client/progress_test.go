package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

var errStalled = errors.New("stalled")

// Covers R4072.
func TestOnlySilenceEndsATransfer(t *testing.T) {
	const rate, timeout = 1000, time.Minute
	large := strings.Repeat("x", 300*rate)
	f := func(name, upload string, want error, wantTook time.Duration, handler http.HandlerFunc) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, _ := New("http://relay", "")
				stop := relaytest.ServeSlowly(r.HTTP.Transport, rate, handler)
				defer stop()
				ctx, cancel := WithSilenceTimeout(t.Context(), timeout, errStalled)
				defer cancel()
				begun := time.Now()
				req, _ := r.Request(ctx, http.MethodPost, "/", nil, strings.NewReader(upload))
				resp, err := r.Do(req)
				if err == nil {
					defer resp.Body.Close()
					_, err = io.Copy(io.Discard, StreamBody(resp))
				}
				if took := time.Since(begun).Round(10 * time.Second); !errors.Is(err, want) || took != wantTook {
					t.Errorf("%v after %v, want %v after %v", err, took, want, wantTook)
				}
			})
		})
	}
	// sends returns a handler that sends a text, and then its heartbeat for ever, if it has one.
	sends := func(kind, text, heartbeat string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("Content-Type", kind)
			_, _ = io.WriteString(w, text)
			for heartbeat != "" && http.NewResponseController(w).Flush() == nil && Pause(r.Context(), Heartbeat) == nil {
				_, _ = io.WriteString(w, heartbeat)
			}
		}
	}
	const stream = "text/event-stream"
	f("long upload", large, nil, 300*time.Second, sends("application/json", "{}", ""))
	f("long response", "", nil, 300*time.Second, sends("application/json", large, ""))
	f("long event", "", nil, 300*time.Second, sends(stream, "id: 1\ndata: "+large+"\n\n", ""))
	f("heartbeats", "", errStalled, timeout, sends(stream, "data: {}\n\n", ": data\nid: 2\n\n"))
	f("no response", large, errNoResponse, 330*time.Second, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	f("half a response", "", errStalled, timeout, func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
}

// Covers R4072.
func TestProgressExtendsOuterTimeoutsButNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deadline, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		outer, cancel := WithSilenceTimeout(deadline, 5*time.Second, errStalled)
		defer cancel()
		inner, cancel := WithSilenceTimeout(outer, time.Minute, errStalled)
		defer cancel()
		for Pause(inner, time.Second) == nil {
			ReportProgress(inner, 1)
		}
		if err := context.Cause(inner); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

func FuzzStreamProgressIgnoresHowReadsAreCut(f *testing.F) {
	f.Add("id: 1\ndata: a\n\n: data\n\ndata: b")
	f.Fuzz(func(t *testing.T, text string) {
		count := func(r io.Reader) (sum int) {
			_, _ = io.Copy(io.Discard, &observedStream{text: r, report: func(n int) { sum += n }})
			return sum
		}
		if whole, cut := count(strings.NewReader(text)), count(iotest.OneByteReader(strings.NewReader(text))); whole != cut {
			t.Errorf("%d bytes of progress, but %d in single bytes", whole, cut)
		}
	})
}

// countedReader subtracts what it reads from a sum.
type countedReader struct {
	io.Reader
	sum *atomic.Int64
}

func (c countedReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.sum.Add(-int64(n))
	return n, err
}

// Covers R4072.
func TestBytesThatLeaveTheKernelAreProgress(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("the system does not show a send queue")
	}
	var acknowledged atomic.Int64 // all progress, less what the transport has read
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		poll.Check(t, "progress of written bytes", func() bool {
			_, _ = io.CopyN(io.Discard, r.Body, 16<<10)
			return acknowledged.Load() > 0
		})
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	defer server.Close()
	ctx := OnProgress(t.Context(), func(n int) { acknowledged.Add(int64(n)) })
	body := countedReader{bytes.NewReader(make([]byte, 16<<20)), &acknowledged}
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, server.URL, body)
	resp, err := Observe(server.Client().Transport).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
}

// A link may slow down after a quick start, or a buffer may have hidden its speed (R4072).
func TestReadsOfAChunkStayShortOnAQuickLink(t *testing.T) {
	body := &chunkedBody{ReadCloser: io.NopCloser(bytes.NewReader(make([]byte, 1<<20))), size: shortestRead}
	for buf := make([]byte, 64<<10); ; {
		n, err := body.Read(buf)
		if n > 16<<10 {
			t.Fatalf("a read waits for %d bytes", n)
		}
		if err != nil {
			return
		}
	}
}
