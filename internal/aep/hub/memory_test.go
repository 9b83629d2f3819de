package hub_test

import (
	"fmt"
	"net/url"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// wideFilter returns a filter of n agents that only filters with the same mark equal.
func wideFilter(n, mark int) string {
	agents := make([]string, n)
	for i := range agents {
		agents[i] = `"` + strconv.Itoa(i) + "-" + strconv.Itoa(mark) + `"`
	}
	return `{"agent":[` + strings.Join(agents, ",") + `]}`
}

func subscribeText(id int, filter string) string {
	return fmt.Sprintf(`{"type":"subscribe","id":%d,"filter":%s}`, id, filter)
}

func streamAs(r *aeptest.Rig, name, path, query string) *aeptest.Wire {
	w := r.Dial()
	w.Send("GET " + path + "?access_token=t-" + name + "&" + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
	return w
}

// largeConsumers each open a connection that keeps much memory, and return what it got.
// Those with the same mark are equal.
var largeConsumers = map[string]func(r *aeptest.Rig, fleet string, mark int) string{
	"socket": func(r *aeptest.Rig, fleet string, mark int) string {
		return r.JoinAs(fleet).Answers(subscribeText(1, wideFilter(3000, mark)))
	},
	"socket with many subscriptions": func(r *aeptest.Rig, fleet string, mark int) (got string) {
		w := r.JoinAs(fleet)
		for id := range 100 {
			got += w.Answers(subscribeText(id, wideFilter(30, mark*100+id)))
		}
		return got
	},
	"watching socket": func(r *aeptest.Rig, fleet string, mark int) string {
		return r.JoinAs(fleet).Answers(`{"type":"watch","filter":` + wideFilter(3000, mark) + `}`)
	},
	"stream": func(r *aeptest.Rig, fleet string, mark int) string {
		return streamAs(r, fleet, "/stream", "filter="+url.QueryEscape(wideFilter(3000, mark))).Text()
	},
	"stream with a cursor": func(r *aeptest.Rig, fleet string, mark int) string {
		return streamAs(r, fleet, "/stream", "cursor=now&filter="+url.QueryEscape(wideFilter(3000, mark))).Text()
	},
	"watching stream": func(r *aeptest.Rig, fleet string, mark int) string {
		return streamAs(r, fleet, "/sessions", "watch=1&filter="+url.QueryEscape(wideFilter(3000, mark))).Text()
	},
}

const keptReason = "this fleet's filters and subscriptions have used its share"

// fillKept leaves the fleet only that many bytes of its share, until the test ends.
func fillKept(r *aeptest.Rig, a hub.Allowance, left int64) {
	filler := r.Config.KeptBytes/2 - left
	a.Charge(filler)
	r.T.Cleanup(func() { a.Give(filler) })
}

// Covers R1834.
func TestLargeFiltersAreRefusedOnlyToTheirFleet(t *testing.T) {
	t.Parallel()
	for name, open := range largeConsumers {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewFleetsRig(t, 64<<20, "red", "blue")
			fillKept(r, r.Hub.StoredFleet("red").Kept, 1<<20)
			for mark := 0; !strings.Contains(open(r, "red", mark), keptReason); mark++ {
				if mark == 20 {
					t.Fatal("none is refused")
				}
			}
			if got := open(r, "blue", 0); strings.Contains(got, keptReason) {
				t.Errorf("blue got %.300q", got)
			}
			aeptest.WantInOrder(t, r.JoinAs("red").Answers(subscribeText(1, wideFilter(20, 0))), `"subscribed"`)
			r.WantHeld("red", hub.HeldForFilters)
		})
	}
}

// Covers R1834.
func TestRefusalsSayToRetry(t *testing.T) {
	r := aeptest.NewFleetsRig(t, 64<<20, "red", "blue")
	w := r.JoinAs("red", subscribeText(1, `{"session":"s"}`))
	fillKept(r, r.Hub.Find("red").Kept, 0)
	aeptest.WantInOrder(t, largeConsumers["stream"](r, "red", 0), "HTTP/1.1 503 ", "Retry-After: 1", keptReason)
	aeptest.WantInOrder(t, w.Answers(subscribeText(1, wideFilter(3000, 0))), `"id":1`, `"unavailable"`, keptReason)
	long := `{"type":"subscribe","id":2,"from":[{"session":"` + strings.Repeat("s", 100_000) + `","seq":5}]}`
	aeptest.WantInOrder(t, w.Answers(long), `"id":2`, keptReason)
	event := aeptest.Notice(1, 100)
	r.AnswerToPost("red", event)
	w.WantFrames("the earlier subscription", event)

	hello := r.SocketWith("t-red", aeptest.HelloClaiming(strings.Repeat("a", 30_000), "s"))
	aeptest.WantInOrder(t, strings.Join(hello.Frames(), "\n"), keptReason, "close 1013")
}

// Covers R1834.
func TestASmallFilterMayReplaceALargeOne(t *testing.T) {
	for _, kind := range []string{"subscribe", "watch"} {
		t.Run(kind, func(t *testing.T) {
			text := func(values int) string {
				return fmt.Sprintf(`{"type":%q,"id":1,"filter":%s}`, kind, wideFilter(values, 0))
			}
			r := aeptest.NewFleetsRig(t, 64<<20, "red", "blue")
			w := r.JoinAs("red", text(3000))
			fillKept(r, r.Hub.Find("red").Kept, 0)
			aeptest.WantInOrder(t, w.Answers(text(2000)), keptReason)
			if got := w.Answers(text(1)); strings.Contains(got, keptReason) {
				t.Errorf("got %.300q", got)
			}
		})
	}
}

func heapBytes() int64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// wantNearHeap wants the charge for what open leaves in the fleet red to be what the heap grows by.
func wantNearHeap(r *aeptest.Rig, open func()) {
	r.T.Helper()
	f := r.Hub.StoredFleet("red")
	before := heapBytes()
	open()
	grown, charged := heapBytes()-before, f.Kept.HeldBytes()+f.Claimed.HeldBytes()
	r.T.Logf("the heap has grown by %d bytes; %d are charged", grown, charged)
	if charged < grown*3/4 || charged > 2*grown {
		r.T.Error("the charge is far from the heap")
	}
}

// Covers R1833.
func TestChargesFollowTheHeap(t *testing.T) {
	const sockets = 8
	list := func(format, separator string, n, mark int) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(format, mark*n+i)
		}
		return strings.Join(items, separator)
	}
	for name, text := range map[string]func(mark int) string{
		"agents":     func(mark int) string { return subscribeText(1, wideFilter(5000, mark)) },
		"sessions":   func(mark int) string { return subscribeText(1, `{"session":[`+list(`"%036d"`, ",", 1500, mark)+`]}`) },
		"numbers":    func(mark int) string { return subscribeText(1, `{"n":[`+list("%d", ",", 8000, mark)+`]}`) },
		"patterns":   func(mark int) string { return subscribeText(1, `{"type":[`+list(`"x.a%d.*"`, ",", 3000, mark)+`]}`) },
		"attributes": func(mark int) string { return subscribeText(1, `{`+list(`"a%d":1`, ",", 4000, mark)+`}`) },
		"repeats": func(mark int) string {
			return subscribeText(1, fmt.Sprintf(`{"agent":[%s"%d"]}`, strings.Repeat(`"a",`, 15_000), mark))
		},
		"claims": func(mark int) string {
			return `{"type":"hello","versions":["0.1"],"capabilities":{"experimental":{"sessions":[` + list(`"%d"`, ",", 3000, mark) + `]}}}`
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewFleetsRig(t, 64<<20, "red")
			wantNearHeap(r, func() {
				for mark := range sockets {
					texts := []string{aeptest.HelloText, text(mark)}
					if name == "claims" {
						texts = texts[1:]
					}
					r.SocketWith("t-red", texts...).Frames()
				}
			})
		})
	}
}

// Covers R1833.
func TestEqualFiltersExistAndCountOnce(t *testing.T) {
	for name, open := range largeConsumers {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewFleetsRig(t, 64<<20, "red")
			kept := r.Hub.StoredFleet("red").Kept
			open(r, "red", 0)
			open(r, "red", 1)
			first, before := kept.HeldBytes(), heapBytes()
			for i := range 10 {
				open(r, "red", i%2) // in turn, which the cache of the last filter does not catch
			}
			// Watches that await their snapshot count apart from those that have it.
			if grown, charged := heapBytes()-before, kept.HeldBytes()-first; grown > first*5/4 || charged > first*5/4 {
				t.Errorf("two filters count %d bytes; ten more connections take %d and count %d", first, grown, charged)
			}
		})
	}
}

// Covers R1833.
func TestOrdinaryAndEndedSubscriptionsCountNothing(t *testing.T) {
	r := aeptest.NewFleetsRig(t, 64<<20, "red")
	w := r.JoinAs("red", subscribeText(1, wideFilter(20, 1)), subscribeText(2, wideFilter(20, 2)), `{"type":"watch","id":3}`, aeptest.Notice(1, 100))
	f := r.Hub.Find("red")
	if n := f.Kept.HeldBytes() + f.Claimed.HeldBytes(); n != 0 {
		t.Errorf("an ordinary socket counts %d bytes", n)
	}
	for _, typ := range []string{"subscribe", "watch"} {
		w.Say(`{"type":"` + typ + `","id":4,"filter":` + wideFilter(3000, 0) + `}`)
		during := f.Kept.HeldBytes()
		w.Say(`{"type":"unsubscribe","id":4}`)
		if after := f.Kept.HeldBytes(); during == 0 || after != 0 {
			t.Errorf("%s: %d bytes, and %d after its end", typ, during, after)
		}
	}
}

// Covers R1835.
func TestClaimsStopGrowingAtTheShare(t *testing.T) {
	r := aeptest.NewFleetsRig(t, 64<<20, "red", "blue")
	f := r.Hub.StoredFleet("red")
	fillKept(r, f.Claimed, 0)
	w := r.JoinAs("red")
	for i := range 100 {
		w.Say(aeptest.StartOf("a", fmt.Sprint("s", i)))
	}
	_, latest := f.Claims.Target("s99")
	if n := f.Claims.Len(); n != 64 || latest != 1 {
		t.Errorf("%d claims, %d of the latest session; want 64 and 1", n, latest)
	}
	r.WantHeld("red", hub.HeldForFilters)
}

// Covers R1836.
func TestUnreadRepliesCount(t *testing.T) {
	r := aeptest.NewFleetsRig(t, 64<<20, "red", "blue")
	kept := r.Hub.StoredFleet("red").Kept
	fillKept(r, kept, 1<<20)
	before := kept.HeldBytes()
	ping := `{"type":"ping","t":"` + strings.Repeat("t", 600_000) + `"}`
	first, second := r.JoinAs("red"), r.JoinAs("red")
	for _, w := range []*aeptest.Wire{first, second} {
		w.Stall()
		w.Say(ping)
	}
	r.WantCounts("the second is disconnected", 1, 0)
	r.WantHeld("red", hub.HeldForFilters)
	first.Room(1 << 20)
	r.Run()
	if n := kept.HeldBytes() - before; n != 0 {
		t.Errorf("%d bytes count after the reply was read", n)
	}
}
