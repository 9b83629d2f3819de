package memorylimit

import (
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

const (
	disconnects = `sluice_disconnects_total{reason="memory"}`
	refusals    = `sluice_refusals_total{reason="memory"}`
)

// Covers R2790 and R2794.
func TestCheckReadsTheCgroupAndOnlyWarns(t *testing.T) {
	args := inGroup(t, "serve", "--check", "--profile", "large-node", "--buffer-bytes", "1GiB", "--data", t.TempDir())
	out, err := process.Command("sh", args, "GOMEMLIMIT=").CombinedOutput()
	fixture.NoError(t, err)
	for _, want := range []string{"AEP_BUFFER_BYTES=1GiB cannot fit the memory limit of 256MiB", "lowers GOMEMLIMIT to 192MiB"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
}

func TestARelayInACgroupUsesNoHugePages(t *testing.T) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", start(t).PID()))
	fixture.NoError(t, err)
	if strings.Contains(string(status), "THP_enabled:\t1") {
		t.Error("transparent huge pages are on")
	}
}

// Covers R2797.
func TestTheLargestRequestsAreAccepted(t *testing.T) {
	slow.Only(t)
	r := start(t)
	if got := r.metric("sluice_memory_limit_bytes"); got != limitBytes {
		t.Errorf("R2798: the limit is %v", got)
	}
	r.publish(1, limitBytes/2, 125, func(int) string { return token })
	// While it is scanned, it counts twice, which is more than the budget.
	if status := r.post(token, r.batch("large", 1, 16<<20-400)); status != 202 {
		t.Errorf("an event of AEP_MAX_BODY: %d", status)
	}
}

// publish posts batches of events of 8 KB until the relay has accepted that many bytes. It
// returns how many requests got 503.
func (r *relay) publish(publishers int, bytes int64, batchEvents int, tokenOf func(request int) string) int64 {
	r.t.Helper()
	var requests, accepted, refused atomic.Int64
	stop := r.repeat(publishers, func(int) {
		n := int(requests.Add(1))
		body := r.batch(fmt.Sprint("s", n%100), batchEvents, 8000)
		switch r.post(tokenOf(n), body) {
		case 202:
			accepted.Add(int64(len(body)))
		case 503:
			refused.Add(1)
		}
	})
	defer stop()
	r.await("the events are accepted", func() bool { return accepted.Load() >= bytes })
	return refused.Load()
}

// Covers R2799.
func TestAFlood(t *testing.T) {
	slow.Only(t)
	for _, history := range []string{"0", "1GiB"} {
		t.Run("history="+history, func(t *testing.T) {
			r := start(t, "SLUICE_HISTORY="+history)
			t.Log("refused:", r.publish(32, 2*limitBytes, 500, func(int) string { return token }))
		})
	}
}

// Covers R2793 and R2799.
func TestAFloodOfManyFleets(t *testing.T) {
	slow.Only(t)
	const fleets = 40
	tokenOf := func(n int) string { return tokenOfFleet(n % fleets) }
	r := startWithFleets(t, fleets)

	r.publish(1, 12<<20, 125, func(int) string { return tokenOf(0) })
	if got := r.metric("sluice_buffered_bytes"); got < 12<<20 {
		t.Errorf("a fleet that is alone keeps only %v bytes", got)
	}
	r.publish(16, 2*limitBytes, 125, tokenOf)
	r.await("the fleets share the buffers' part", func() bool { return r.metric("sluice_buffered_bytes") <= 64<<20 })
	if got := r.metric("sluice_buffered_bytes"); got < 60<<20 {
		t.Errorf("the fleets keep only %v bytes", got)
	}
}

// Covers R2796.
func TestBuffersThatCannotFitAreTrimmedInAShortage(t *testing.T) {
	slow.Only(t)
	r := start(t, "AEP_BUFFER_BYTES=1GiB")
	r.publish(4, 2*limitBytes, 125, func(int) string { return token })
	if r.metric("sluice_memory_shortages_total") == 0 {
		t.Error("no shortage was counted")
	}
}

// Covers R2796 and R2799.
func TestStalledReaders(t *testing.T) {
	slow.Only(t)
	r := start(t)
	open := func(target string) *relaytest.Stream {
		s, _ := r.stall(target)
		if s == nil {
			t.Fatalf("cannot open %s", target)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	quiet := open(streamOf("quiet"))
	for n := range 100 { // each keeps other events alive
		open(streamOf(fmt.Sprint("s", n)))
	}
	for range 3000 { // these share their events, and fill the kernel's buffers
		open("/stream")
	}
	r.publish(4, 2*limitBytes, 125, func(int) string { return token })
	if r.metric(disconnects) == 0 {
		t.Error("no reader was disconnected")
	}

	r.await("an event is accepted", func() bool { return r.post(token, r.batch("quiet", 1, 100)) == 202 })
	for {
		block, err := quiet.Next(patience)
		if err != nil {
			t.Fatalf("a reader that was not behind: %v", err)
		}
		if block.IsEvent() {
			return
		}
	}
}

func streamOf(session string) string {
	return "/stream?filter=" + url.QueryEscape(fmt.Sprintf(`{"session":%q}`, session))
}

// Covers R2795 and R2799.
func TestAReconnectStorm(t *testing.T) {
	slow.Only(t)
	const dialers, perDialer = 16, 250
	r := start(t)
	r.publish(2, limitBytes/2, 125, func(int) string { return token })
	r.publishCostlyReplay(token, "job")

	// Each client asks for a replay, reads none of it, and is replaced by a new one.
	var attempts, refused atomic.Int64
	var streams [dialers][]*relaytest.Stream
	t.Cleanup(func() {
		for _, own := range streams {
			for _, s := range own {
				_ = s.Reset()
			}
		}
	})
	r.repeat(dialers, func(i int) {
		attempts.Add(1)
		s, isRefused := r.stall(streamOf("job") + "&from=all")
		if isRefused {
			refused.Add(1)
		}
		if s != nil {
			streams[i] = append(streams[i], s)
		}
		if len(streams[i]) > perDialer {
			_ = streams[i][0].Reset()
			streams[i] = streams[i][1:]
		}
	})
	r.await("the storm is over", func() bool { return attempts.Load() >= 3*dialers*perDialer && r.metric(disconnects) > 0 })
	if refused.Load() > 0 && r.metric(refusals) == 0 {
		t.Error("R2798: the refusals are not counted")
	}
	t.Logf("%d of %d refused, %v disconnected", refused.Load(), attempts.Load(), r.metric(disconnects))
}
