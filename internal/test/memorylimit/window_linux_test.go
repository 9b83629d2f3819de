package memorylimit

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The relay is only told its limit, so the test needs no cgroup.
//
// Covers R2796.
func TestCopiesForEachKindOfSubscriberDoNotKeepMemoryShort(t *testing.T) {
	p, err := process.StartRelay(process.RelayCommand(*program, []string{"serve"},
		"AEP_TOKEN="+token, "SLUICE_SURFACES=aep", "SLUICE_DATA="+t.TempDir(), "GOMEMLIMIT=", "GOGC=", "SLUICE_MEMORY_LIMIT=128MiB"))
	fixture.NoError(t, err)
	t.Cleanup(p.Kill)
	r := &relay{Relay: p, t: t}

	// One kind after the other reads the whole window, so no subscriber is behind in a shortage.
	const events = 75
	for range events {
		r.await("an event is accepted", func() bool { return r.post(token, r.batch("s", 1, 200_000)) == 202 })
	}
	for _, query := range []string{"cursor=start", "cursor=start&show_fleet=1", "from=all", "from=all&show_fleet=1"} {
		r.await("a subscriber has read the window", func() bool { return r.reads("/stream?"+query, events) })
	}
	r.await("the copies are gone", func() bool { return r.metric("sluice_memory_short") == 0 })
}

// reads reports whether a new stream delivers so many events.
func (r *relay) reads(target string, events int) bool {
	s, err := relaytest.OpenStream(r.Addr, target, relaytest.StreamOptions{Token: token})
	if err != nil {
		return false
	}
	defer s.Close()
	for s.Response.Status == 200 && events > 0 {
		block, err := s.Next(patience)
		if err != nil {
			return false
		}
		if block.IsEvent() {
			events--
		}
	}
	return events == 0
}
