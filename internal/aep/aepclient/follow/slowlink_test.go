package follow

import (
	"compress/gzip"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The first 32 KiB of the event take longer than the 12.5 s that a heartbeat may be missing.
// Covers R4072.
func TestCompressedEventCrossesASlowLink(t *testing.T) {
	var noise string
	for len(noise) < 100_000 {
		noise += rand.Text()
	}
	event := fmt.Sprintf(`{"type":"x.a.b.c","data":{"x":%q}}`, noise)
	serve := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			w.Header().Set("Content-Type", "text/event-stream")
			w.Header().Set("Content-Encoding", "gzip")
			w.Header().Set(aep.HeartbeatHeader, "5000")
			z := gzip.NewWriter(w)
			fmt.Fprintf(z, "data: %s\n\n", event)
			_ = z.Close()
			return
		}
		conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{CompressionMode: websocket.CompressionContextTakeover})
		if err != nil {
			return
		}
		defer conn.CloseNow()
		for range 2 { // hello and subscribe
			_, _, _ = conn.Read(r.Context())
		}
		for _, text := range []string{`{"type":"hello","capabilities":{"experimental":{"heartbeat_ms":5000}}}`, event} {
			_ = conn.Write(r.Context(), websocket.MessageText, []byte(text))
		}
	}
	for _, socket := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := &follower{o: Options{Relay: at(t, "relay:80")}}
			if err := f.o.resolve(); err != nil {
				t.Fatal(err)
			}
			stop := relaytest.ServeSlowly(f.o.Relay.HTTP.Transport, 500, serve)
			defer stop()
			read := f.stream
			if socket {
				read = func(ctx context.Context, r *request, emit emitter) error {
					return f.socket(ctx, startDialing(ctx, f.o.Relay), r, emit)
				}
			}
			errArrived := errors.New("arrived")
			err := read(t.Context(), &request{live: true}, func(b *batch) error {
				if len(b.data) >= len(event) {
					return errArrived
				}
				return nil
			})
			if !errors.Is(err, errArrived) {
				t.Errorf("socket %t: %v", socket, err)
			}
		})
	}
}
