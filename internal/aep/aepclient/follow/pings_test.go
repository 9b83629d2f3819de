package follow

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Both peers send only WebSocket pings. A relay answers the ping of AEP, and a gateway
// that has lost its relay does not. Covers R4435.
func TestOnlyARelaysPingsKeepASocket(t *testing.T) {
	for isRelay, want := range map[bool]error{true: context.DeadlineExceeded, false: errSilent} {
		serve := func(w http.ResponseWriter, r *http.Request) {
			conn, err := websocket.Accept(w, r, nil)
			if err != nil {
				return
			}
			defer conn.CloseNow()
			go func() {
				for conn.Ping(r.Context()) == nil {
					time.Sleep(20 * time.Second)
				}
			}()
			for {
				kind, text, err := conn.Read(r.Context())
				if err != nil {
					return
				}
				if isRelay && string(text) == `{"type":"ping"}` {
					_ = conn.Write(r.Context(), kind, []byte(`{"type":"pong"}`))
				}
			}
		}
		synctest.Test(t, func(t *testing.T) {
			f := &follower{o: Options{Relay: at(t, "relay:80")}}
			if err := f.o.resolve(); err != nil {
				t.Fatal(err)
			}
			defer relaytest.ServeSlowly(f.o.Relay.HTTP.Transport, 1<<20, serve)()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := f.socket(ctx, startDialing(ctx, f.o.Relay), &request{live: true}, func(*batch) error { return nil })
			if !errors.Is(err, want) {
				t.Errorf("a relay: %t: %v", isRelay, err)
			}
		})
	}
}
