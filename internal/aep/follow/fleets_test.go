package follow

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	publisher "github.com/sluice-relay/sluice/internal/aep/publish"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
	"github.com/sluice-relay/sluice/internal/test/testrelay"
)

// A reader of all fleets misses nothing when two fleets use the same session
// name and the same source.
func TestFleetsShareASessionName(t *testing.T) {
	for _, o := range []Options{{Once: true}, {All: true}, {All: true, Socket: true}} {
		r := testrelay.Start(t, "AEP_TOKEN=plain", testrelay.Access(t, `grant = [
			{name = "a", token = "a", fleet = "a", may = ["publish"]},
			{name = "b", token = "b", fleet = "b", may = ["publish"]},
		]`))
		t.Cleanup(func() { testrelay.Stop(t, r) })
		o.Relay, o.State = at(t, r.Addr()), filepath.Join(t.TempDir(), "state")
		o.Relay.Token = "plain"
		for _, ids := range [][]string{{"a0", "a1", "a2", "a3"}, {"b0"}, {"a4", "b1", "b2"}, {"a5", "b3", "b4", "b5", "b6"}, {"a6"}} {
			for _, id := range ids {
				fleet := *o.Relay
				fleet.Token = id[:1]
				event := relaytest.Event{ID: id, Source: "aep://same", Session: "s", Seq: uint64(id[1] - '0')}
				if _, err := publisher.Run(t.Context(), &fleet, strings.NewReader(fmt.Sprintln(event.JSON())), publisher.Options{}); err != nil {
					t.Fatal(err)
				}
			}
			wantOnly(t, o, ids...)
		}
	}
}
