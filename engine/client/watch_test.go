package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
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
