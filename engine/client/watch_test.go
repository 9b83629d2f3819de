package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// The read ends within an empty line, which counts as whole once the reading has stopped (R4760).
func TestAWatchYieldsNothingAfterItsLoopHasEnded(t *testing.T) {
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", eventStream)
		_, _ = io.WriteString(w, "data: {\"type\":\"snapshot\"}\r\n\r\ndata: {\"type\":\"snapshot.end\"}\r\n\r\n:\r\n\r")
	}))
	defer relay.Close()
	c, err := Connect(Options{URL: relay.URL, Token: "token"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.Watch(ctx, WatchOptions{})(func(_ Update, err error) bool {
		if err != nil {
			t.Errorf("the watch yields %v", err)
		}
		cancel()
		return false
	})
}

// steadyReader returns so many bytes each millisecond.
type steadyReader int

func (n steadyReader) Read([]byte) (int, error) {
	time.Sleep(time.Millisecond)
	return int(n), nil
}

// R4760
func TestOnlyABacklogHoldsAnUpdateBack(t *testing.T) {
	for _, c := range []struct {
		bytes       steadyReader
		least, most time.Duration
	}{
		{500, 0, 50 * time.Millisecond},
		{8000, time.Second, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWatcher(nil, func(Update, error) bool { return false })
			w.isRenewed = true
			began := time.Now()
			_, _ = io.Copy(io.Discard, &gatheringReader{ctx: t.Context(), source: c.bytes, gatherer: w})
			if took := time.Since(began); took < c.least || took > c.most {
				t.Errorf("with %d bytes a millisecond, an update takes %v", c.bytes, took)
			}
		})
	}
}
