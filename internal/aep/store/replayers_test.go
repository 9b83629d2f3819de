package store_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R276.
func TestReplayedIDIsNoPlaceInLog(t *testing.T) {
	for _, from := range []string{"from=all", `from=[{"session":"a"},{"session":"b"}]`} {
		r := aeptest.NewRig(t, 64<<20)
		r.Publish("a0 b0 a1 b1")
		r.Reconnect(from, "").Reset()
		r.Reconnect(`filter={"session":["a","b"]}`, "a:0:1").WantOutline("another reader", "b1")
		r.Reconnect("", "a:0:1").WantOutline("id of the replay", "a0 b0 a1 b1")
		r.Reconnect("", "a:0:1").WantOutline("dropped again at once", "a0 b0 a1 b1")
		r.Reconnect("", "b:0:1").WantOutline("a reader that looks the same", "a0 b0 a1 b1")
		r.Pass(store.ReplayMemory)
		r.Reconnect("", "a:0:1").WantOutline("id of the resumed stream", "b1")

		r.Reconnect(from, "")
		r.Publish("a2 b2")
		r.Reconnect("", "a:0:2").WantOutline("live id after the replay", "b2")
	}
}
