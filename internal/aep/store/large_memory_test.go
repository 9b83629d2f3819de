package store_test

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

func liveHeapBytes() int {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its items for one more cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// It measures the heap of the process, so it must not run in parallel.
func TestLargeFramesAreHeldOnceForAllStalledReaders(t *testing.T) {
	for _, source := range []string{"queue", "window", "buffers", "buffers by session", "history"} {
		for _, wire := range everyWire {
			sizes := []int{uncompressedBytes}
			if wire == "deflate" || wire == "gzip" {
				sizes = append(sizes, 2*compressedBytes)
			}
			for _, size := range sizes {
				t.Run(fmt.Sprint(source, "/", wire, "/", size), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { checkHeldOnce(t, source, wire, size) })
				})
			}
		}
	}
}

// checkHeldOnce stalls readers inside the second of two events. The limit allows for the stored
// events, their forms and the connections, and is half of one frame for each reader.
func checkHeldOnce(t *testing.T, source, wire string, size int) {
	const crowd = 64
	const maxCopies = crowd / 2
	var r *aeptest.Rig
	if source == "history" {
		r = aeptest.NewHistoryRig(t, history.Config{Log: historytest.NewMemory()})
	} else {
		r = aeptest.NewRightsRig(t)
	}
	// The ceiling and show_fleet make each frame a derived one, which the entry does not have.
	v := view{grant: "blue", wire: wire, capture: "metadata", showFleet: true}
	switch source {
	case "queue":
	case "buffers by session":
		v.from = "all"
	default:
		v.cursor = currentCursor(r)
	}
	var readers []viewer
	open := func() {
		for i := range crowd {
			v.filter = fmt.Sprintf(`{"session":["a","other%d"]}`, i) // no two share a group
			c := openStalled(r, v)
			c.Forget = true
			readers = append(readers, c)
		}
	}

	before := liveHeapBytes()
	if source == "queue" {
		open()
	}
	r.StartPost("blue", largeEvent("a0", size, 0), largeEvent("a1", size, 1)).WantSoon(" 202 ")
	if source != "queue" && source != "window" {
		trimWindow(r)
	}
	if source != "queue" {
		open()
	}
	r.SettleNow()
	for _, c := range readers {
		c.Room(size + size/8)
	}
	r.SettleNow()
	copies := (liveHeapBytes() - before) / size

	for _, c := range readers {
		if c.Gone() || c.Written < int64(size+size/8) {
			t.Fatalf("a reader has got %d bytes, and is %s", c.Written, c.State())
		}
	}
	if readsHistory := r.Surface.Counters().PageBytes > 0; readsHistory != (source == "history") {
		t.Fatalf("the readers hold pages of the history: %t", readsHistory)
	}
	t.Logf("%d copies", copies)
	if copies > maxCopies {
		t.Errorf("%d readers hold %d times an event's size, want at most %d", crowd, copies, maxCopies)
	}
}
