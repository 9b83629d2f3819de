package firehoseclient

import (
	"io"
	"net/http"
	"testing"
	"testing/synctest"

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
