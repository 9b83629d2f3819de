package statefaults

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers R3941 and R3942.
func TestFleetsAreErasedWhileTheBucketIsFullInCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	n, job := s.startWith("AEP_TOKEN="+token("plain")), &spender{session: "job"}
	resize := func(room int64) {
		info := s.stream(bucketStream).CachedInfo()
		info.Config.MaxBytes = int64(info.State.Bytes) + room
		_, err := s.js.UpdateStream(t.Context(), info.Config)
		must(t, err)
	}
	s.spend(n, job)
	poll.Until(t, "the day, its receipt and the extent", func() bool { return len(s.bucketKeys()) == 3 })
	resize(1)

	// It has no totals, so it needs the room of the extent.
	n.do("plain", "DELETE", "/fleets?force=1&fleet=first", "text/plain", "")
	s.expectTokens(n)

	resize(1 << 20)
	s.pause()
	n = s.start(current)
	s.resend(n, job)
	s.expectTokens(n)
	if keys := s.bucketKeys(); len(keys) != 4 {
		t.Errorf("the bucket has %q, want its three items and the erasure", keys)
	}
}
