package firehoseclient

import (
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4072.
func TestLargeFrameCrossesASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		relay := at(t, "http://relay")
		stop := relaytest.ServeSlowly(relay.HTTP.Transport, 4000, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			_, _ = io.WriteString(w, `{"seq":7}`)
		})
		defer stop()
		p := &publisher{o: PublishOptions{Relay: relay}}
		if seq, err := p.post(t.Context(), make([]byte, 2<<20)); seq != 7 || err != nil {
			t.Errorf("%d, %v", seq, err)
		}
	})
}

// A pong waits behind the frame, so only the frame's own progress shows a sign of life (R4072).
func TestLargeFrameArrivesOverASlowLink(t *testing.T) {
	const size = 2 << 20
	synctest.Test(t, func(t *testing.T) {
		relay := at(t, "http://relay")
		stop := relaytest.ServeSlowly(relay.HTTP.Transport, 4000, func(w http.ResponseWriter, r *http.Request) {
			if conn, err := websocket.Accept(w, r, nil); err == nil {
				_ = conn.Write(t.Context(), websocket.MessageBinary, make([]byte, size))
				_ = conn.CloseNow()
			}
		})
		defer stop()
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		conn, err := (&follower{o: Options{Relay: relay}}).dial(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.CloseNow()
		_, body, err := conn.Reader(ctx)
		if err != nil {
			t.Fatal(err)
		}
		r := &reader{conn: conn, most: size}
		go r.watch(ctx, pingEvery, cancel)
		if frame, err := r.message(body, make([]byte, 0, size+1)); len(frame) != size || err != nil {
			t.Errorf("%d bytes, %v", len(frame), endOf(ctx, err))
		}
	})
}
