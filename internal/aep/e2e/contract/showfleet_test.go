package contract

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/overtls"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R2800 and R2802.
func TestCompressedSocketsAreShownFleetsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_COMPRESS": "on"})
	ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
	defer cancel()
	event := func(seq uint64) string {
		return relaytest.Event{ID: fmt.Sprint(seq), Session: "s", Seq: seq, Subject: strings.Repeat("x", 1000), Extra: `"sluicefleet":"forged"`}.JSON()
	}
	next := func(c *websocket.Conn) string {
		for {
			_, text, err := c.Read(ctx)
			fixture.NoError(t, err)
			if strings.HasPrefix(string(text), `{"aep"`) {
				return string(text)
			}
		}
	}
	f.Post(t, event(0))
	options := &websocket.DialOptions{
		CompressionMode: websocket.CompressionContextTakeover,
		HTTPClient:      &http.Client{Transport: &http.Transport{TLSClientConfig: overtls.ClientConfig()}},
	}
	readers := map[string]*websocket.Conn{}
	for fleet, member := range map[string]string{"forged": `"show_fleet":false`, "default": `"show_fleet":true`} {
		c, _, err := websocket.Dial(ctx, overtls.URL(t, f.Addr)+"/socket", options)
		fixture.NoError(t, err)
		defer func() { _ = c.CloseNow() }()
		for _, text := range []string{fixture.HelloBoth, `{"type":"subscribe","cursor":"start",` + member + `}`} {
			fixture.NoError(t, c.Write(ctx, websocket.MessageText, []byte(text)))
		}
		readers[fleet] = c
	}
	for seq := range uint64(3) { // the first is replayed
		if seq > 0 {
			f.Post(t, event(seq))
		}
		for fleet, c := range readers {
			if got, want := next(c), strings.Replace(event(seq), "forged", fleet, 1); got != want {
				t.Errorf("got %s\nwant %s", got, want)
			}
		}
	}
	f.AwaitSnapshot(t, "all six events were compressed", func(s *admin.Snapshot) bool {
		return s.Metrics().Find("sluice_compression_saved_sent_bytes_total").Value > 6*900
	})
}
