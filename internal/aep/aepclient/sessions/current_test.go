package sessions

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
)

// Covers R3202.
func TestOnlyADoubtAboutAConnectedSessionIsAFailure(t *testing.T) {
	const (
		live  = `{"session":"live","state":"idle","connected":true}`
		ended = `{"session":"ended","state":"ended","connected":true}`
		left  = `{"session":"left","state":"idle"}`
	)
	f := func(rosterErr, want error, incomplete bool, summaries ...string) {
		t.Helper()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"sessions":[%s],"incomplete":%t}`, strings.Join(summaries, ","), incomplete)
		}))
		defer server.Close()
		relay, err := client.New(server.URL, "")
		if err != nil {
			t.Fatal(err)
		}
		c := collector{relay: relay, index: map[key]int{}}
		if err := c.searchClaims(t.Context(), rosterErr); !errors.Is(err, want) || len(c.sessions) != 1 {
			t.Errorf("%s: %d sessions and %v, want 1 and %v", summaries, len(c.sessions), err, want)
		}
	}
	f(nil, nil, false, live)
	f(nil, nil, true, live, ended, left)
	f(nil, errForgotten, true, live)
	f(publish.ErrNodeMissing, nil, false, live, ended)
	f(publish.ErrNodeMissing, publish.ErrNodeMissing, false, live, left)
}
