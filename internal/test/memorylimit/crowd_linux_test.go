package memorylimit

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// startWithFullBuffers starts a relay whose four fleets fill the buffers' part.
func startWithFullBuffers(t *testing.T) *relay {
	const fleets = 4
	r := startWithFleets(t, fleets)
	r.publish(1, limitBytes/4, 125, func(n int) string { return tokenOfFleet(n % fleets) })
	return r
}

// publishCostlyReplay fills a session with events that are just too small for its readers to
// share. Even the smallest window holds a copy of one, so a crowd of them causes a shortage.
func (r *relay) publishCostlyReplay(token, session string) {
	r.await("the replay is accepted", func() bool { return r.post(token, r.batch(session, 20, 60_000)) == 202 })
}

// chargesSockets reports whether the limit includes socket buffers, as in cgroup version 2.
func chargesSockets(t *testing.T) bool {
	list, err := os.ReadFile("/proc/self/cgroup")
	fixture.NoError(t, err)
	return !strings.Contains(string(list), ":memory:")
}

// fetch reads the replay of a session as on a slow link, with a pause after each event. It
// returns the number of events, or 0 if the relay refuses or disconnects it.
func (r *relay) fetch(token, session string, pause time.Duration) (events int) {
	options := relaytest.StreamOptions{Token: token, RecvBytes: 32 << 10}
	s, err := relaytest.OpenStream(r.Addr, streamOf(session)+"&from=all&live=0", options)
	if err != nil {
		return 0
	}
	defer s.Close()
	if s.Response.Status != 200 {
		return 0
	}
	for {
		block, err := s.Next(patience)
		switch {
		case errors.Is(err, io.EOF):
			return events
		case err != nil:
			return 0
		case block.IsEvent():
			events++
			time.Sleep(pause)
		}
	}
}

// fetchAsACrowd lets each of the readers fetch about 1 MB, and begin again if it fails.
// It returns the number of shortages once all have finished.
func fetchAsACrowd(t *testing.T, readers, eventBytes int, bytesPerSecond int) (shortages float64) {
	events := 1_000_000 / eventBytes
	pause := time.Duration(eventBytes) * time.Second / time.Duration(bytesPerSecond)
	r := startWithFullBuffers(t)
	r.await("the replay is accepted", func() bool { return r.post(tokenOfFleet(0), r.batch("job", events, eventBytes)) == 202 })

	done := make([]bool, readers)
	var finished atomic.Int64
	r.repeat(readers, func(i int) {
		if !done[i] && r.fetch(tokenOfFleet(0), "job", pause) == events {
			done[i] = true
			finished.Add(1)
		}
		time.Sleep(time.Second)
	})
	for n := range int64(readers) {
		r.await(fmt.Sprint(n+1, " readers have finished"), func() bool { return finished.Load() > n })
	}
	t.Logf("%v refused, %v disconnected", r.metric(refusals), r.metric(disconnects))
	return r.metric("sluice_memory_shortages_total")
}

// Covers R423, R2796 and R2799.
func TestASlowCrowdGetsThrough(t *testing.T) {
	slow.Only(t)
	if n := fetchAsACrowd(t, 3000, 8000, 160_000); n > 0 && !chargesSockets(t) {
		t.Errorf("%v shortages", n)
	}
}

// Each reader holds a whole event, so this crowd does not fit. It reads slowly enough to fill its
// sockets on a busy machine too. Covers R2796 and R2799.
func TestACrowdThatCausesShortagesStillFinishes(t *testing.T) {
	slow.Only(t)
	if fetchAsACrowd(t, 4000, 60_000, 40_000) == 0 {
		t.Error("the crowd has caused no shortage")
	}
}

// A steady reader can acknowledge nothing for seconds. Covers R2796.
func TestASmallBacklogOutlastsTheLargeOnesOfTheStalled(t *testing.T) {
	slow.Only(t)
	const events = 30
	r := startWithFullBuffers(t)
	stallBehind := func(session string, events int) *relaytest.Stream {
		s, err := relaytest.OpenStream(r.Addr, streamOf(session), relaytest.StreamOptions{Token: tokenOfFleet(0), RecvBytes: 4 << 10})
		fixture.NoError(t, err)
		t.Cleanup(func() { _ = s.Reset() })
		r.post(tokenOfFleet(0), r.batch(session, events, 8000))
		return s
	}
	small := stallBehind("small", events)
	r.await("stalled readers are disconnected", func() bool {
		stallBehind(fmt.Sprint("large", r.seq.Load()), 125)
		time.Sleep(100 * time.Millisecond)
		return r.metric(disconnects) > 0
	})
	r.await("the shortage ends", func() bool { return r.metric("sluice_memory_short") == 0 })
	for got := 0; got < events; {
		block, err := small.Next(patience)
		fixture.NoError(t, err)
		if block.IsEvent() {
			got++
		}
	}
}

// Covers R2795 and R2796.
func TestAStalledCrowdCostsAnotherFleetNothing(t *testing.T) {
	slow.Only(t)
	red, green := tokenOfFleet(0), tokenOfFleet(1)
	stall := func(r *relay, target string) {
		s, err := relaytest.OpenStream(r.Addr, target, relaytest.StreamOptions{Token: red, RecvBytes: 4 << 10})
		fixture.NoError(r.t, err)
		r.t.Cleanup(func() { _ = s.Reset() })
	}
	// Each step takes a little more memory, so that the shortage does not begin as an urgent one.
	f := func(name string, step func(r *relay, n int)) {
		t.Run(name, func(t *testing.T) {
			r := startWithFullBuffers(t)
			const events = 4
			r.await("the large events are accepted", func() bool { return r.post(green, r.batch("large", events, 900_000)) == 202 })
			var fetches, failures atomic.Int64
			stop := r.repeat(2, func(int) {
				fetches.Add(1)
				if r.fetch(green, "large", 100*time.Millisecond) != events {
					failures.Add(1)
				}
			})
			steps := 0
			r.await("stalled readers are disconnected", func() bool {
				step(r, steps)
				steps++
				time.Sleep(100 * time.Millisecond)
				return r.metric(disconnects) > 0
			})
			r.await("the shortage ends", func() bool { return r.metric("sluice_memory_short") == 0 })
			stop()
			t.Logf("%v disconnected after %d steps", r.metric(disconnects), steps)
			if failures.Load() > 0 || r.metric(refusals) > 0 {
				t.Errorf("%d of %d fetches failed, and %v connections were refused", failures.Load(), fetches.Load(), r.metric(refusals))
			}
		})
	}
	f("in a replay", func(r *relay, n int) {
		if n == 0 {
			r.publishCostlyReplay(red, "job")
		}
		for range 15 {
			stall(r, streamOf("job")+"&from=all")
		}
	})
	f("live, with their own sessions", func(r *relay, n int) {
		session := fmt.Sprint("own", n)
		stall(r, streamOf(session))
		r.post(red, r.batch(session, 125, 8000))
	})
}
