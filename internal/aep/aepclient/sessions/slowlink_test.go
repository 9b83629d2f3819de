package sessions

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4072.
func TestSnapshotMayBeSlowButNotSilent(t *testing.T) {
	f := func(want string, frames ...string) {
		synctest.Test(t, func(t *testing.T) {
			relay, _ := client.New("http://relay", "")
			stop := relaytest.ServeSlowly(relay.HTTP.Transport, 4000, func(w http.ResponseWriter, r *http.Request) {
				if !r.URL.Query().Has("watch") {
					fmt.Fprintf(w, `{"sessions":[{"session":"listed","x":%q}]}`, strings.Repeat("x", 400_000))
					return
				}
				w.Header().Set("Content-Type", "text/event-stream")
				for _, frame := range frames {
					fmt.Fprintf(w, "data: %s\n\n", frame)
				}
				for http.NewResponseController(w).Flush() == nil && client.Pause(r.Context(), time.Second) == nil {
					fmt.Fprint(w, "data: {\"type\":\"ping\"}\n\n")
				}
			})
			defer stop()
			ctx, cancel := client.WithSilenceTimeout(t.Context(), time.Minute, nil)
			defer cancel()
			if rows, err := fetchRows(ctx, relay, ""); err != nil || len(rows) != 1 || rows[0].Name != want {
				t.Errorf("%d rows and %v, want %q", len(rows), err, want)
			}
		})
	}
	row := fmt.Sprintf(`{"type":"row","session":"watched","x":%q}`, strings.Repeat("x", 400_000))
	f("watched", `{"type":"snapshot"}`, row, `{"type":"snapshot.end"}`)
	f("listed", `{"type":"snapshot"}`)
}
