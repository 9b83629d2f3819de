package store_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// published is an event that the relay has acknowledged.
type published struct {
	fleet, name, cursor string
	texts               map[string]string // by ceiling
}

// publishLarge posts events such as "a0 b0" as one batch. Each has its own padding. The loop's
// clock stands still, so that a reader who is being disconnected keeps its frame.
func publishLarge(r *aeptest.Rig, fleet, names string, size int, seed byte) (all []published) {
	var texts []string
	for i, name := range strings.Fields(names) {
		text := largeEvent(name, size, seed+byte(i))
		ev := aeptest.Parsed(r.T, text)
		texts = append(texts, text)
		all = append(all, published{fleet: fleet, name: name, texts: map[string]string{
			"":         text,
			"metadata": string(ev.AppendDownlevel(nil, aep.LevelMetadata)),
			"none":     string(ev.AppendDownlevel(nil, aep.LevelNone)),
		}})
	}
	witness := openStalled(r, view{grant: fleet, wire: "plain", cursor: "now"})
	defer witness.Reset()
	witness.Room(simloop.Unlimited)
	r.AnswerToPost(fleet, texts...)
	r.SettleNow()
	stored := eventsOf(witness.messages())
	if len(stored) != len(all) {
		r.T.Fatalf("%d of the events %s are stored", len(stored), names)
	}
	for i, m := range stored {
		all[i].cursor = m.cursor
	}
	return all
}

// expected returns what a reader must get of the events in a log.
func (v view) expected(log []published) (all []message) {
	first := 1 + slices.IndexFunc(log, func(e published) bool { return e.cursor == v.cursor })
	for _, e := range log[first:] {
		isInFleet := v.grant == "plain" || v.grant == e.fleet
		if !isInFleet || (v.filter != "" && v.filter != sessionFilter(e.name[:1])) {
			continue
		}
		m := message{event: e.texts[v.capture]}
		if v.showFleet {
			m.event = strings.TrimSuffix(m.event, "}") + `,"sluicefleet":"` + e.fleet + `"}`
		}
		switch {
		case v.isSocket():
		case v.cursor != "":
			m.cursor = e.cursor
		default:
			m.cursor = e.name[:1] + ":0:" + e.name[1:]
		}
		all = append(all, m)
	}
	return all
}

func sessionFilter(name string) string { return `{"session":"` + name + `"}` }

// wantEvents compares in order only for a reader with a cursor, because other replays go session
// by session.
func (c viewer) wantEvents(want []message) {
	c.Rig.T.Helper()
	got := eventsOf(c.messages())
	if c.cursor == "" {
		byText := func(a, b message) int { return strings.Compare(a.event, b.event) }
		slices.SortFunc(got, byText)
		slices.SortFunc(want, byText)
	}
	if !slices.Equal(got, want) {
		c.Rig.T.Fatalf("%+v got %v\nwant %v", c.view, got, want)
	}
}

// openEveryForm opens a reader for each wire, ceiling and show_fleet. They take the selections
// (grant, filter and start) in turn.
func openEveryForm(r *aeptest.Rig, selections ...view) (all []viewer) {
	for _, wire := range everyWire {
		for _, capture := range []string{"", "metadata", "none"} {
			for _, showFleet := range []bool{false, true} {
				v := selections[len(all)%len(selections)]
				v.wire, v.capture, v.showFleet = wire, capture, showFleet
				all = append(all, openStalled(r, v))
			}
		}
	}
	r.SettleNow()
	return all
}

// wantStalled checks that each reader has stopped inside a frame. It then collects the frames
// that nobody holds, so that the others are found because of their readers.
func wantStalled(t *testing.T, readers []viewer) {
	t.Helper()
	for _, c := range readers {
		if c.Short == 0 || c.Gone() {
			t.Fatalf("%+v is not stalled: %.300q", c.view, c.Received())
		}
	}
	runtime.GC()
}

// Readers of the queue, the live window, the replay buffers and the history all hold frames at
// once. The events a0 of both fleets differ only in their padding.
func TestLargeFramesShowEachReaderItsOwnView(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		start := currentCursor(r)
		a, b := sessionFilter("a"), sessionFilter("b")
		readers := openEveryForm(r,
			view{grant: "blue"}, view{grant: "red", cursor: start}, view{grant: "plain", filter: a},
			view{grant: "red"}, view{grant: "blue", cursor: start, filter: b})
		log := slices.Concat(
			publishLarge(r, "blue", "a0 b0", compressedBytes, 10),
			publishLarge(r, "red", "a0", compressedBytes, 20),
			publishLarge(r, "blue", "b1", uncompressedBytes, 30))
		returning := []view{
			{grant: "blue", cursor: start},
			{grant: "red", from: "all"},
			{grant: "plain", cursor: log[0].cursor},
			{grant: "blue", from: "all", filter: b},
			{grant: "plain", cursor: start, filter: a},
		}
		readers = append(readers, openEveryForm(r, returning...)...)
		trimWindow(r)
		readers = append(readers, openEveryForm(r, returning...)...)
		readers = append(readers, openEveryForm(r, view{grant: "plain", cursor: log[1].cursor})...)
		if r.Journal != nil && r.Surface.Counters().PageBytes == 0 {
			t.Fatal("nobody holds a page of the history")
		}
		wantStalled(t, readers)

		readInStep(readers, 48<<10, r.SettleNow)
		for _, c := range readers {
			c.wantEvents(c.expected(log))
		}
	})
}

func TestLargeFramesShowEachSubscriptionItsOwnView(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		others := []view{
			{grant: "blue", wire: "socket", capture: "none", from: "all"},
			{grant: "blue", wire: "socket", capture: "metadata", from: "all", showFleet: true, filter: sessionFilter("b")},
		}
		var readers []viewer
		open := func() {
			for _, wire := range []string{"socket", "deflate"} {
				c := openStalled(r, view{grant: "blue", wire: wire, from: "all"})
				for i, v := range others {
					_, frame := v.parameters(fmt.Sprint(i))
					c.Say(frame)
				}
				readers = append(readers, c)
			}
		}
		open()
		log := publishLarge(r, "blue", "a0 b0", compressedBytes, 10)
		trimWindow(r)
		open()
		wantStalled(t, readers)

		readInStep(readers, 48<<10, r.SettleNow)
		for _, c := range readers {
			c.wantEvents(slices.Concat(c.expected(log), others[0].expected(log), others[1].expected(log)))
		}
	})
}

// checkRemoval calls remove while readers hold the frames of a batch "a0 b0" of the fleet blue.
// removed is the start of that batch, or all of it. New events then take those names and sizes.
func checkRemoval(t *testing.T, r *aeptest.Rig, removed string, remove func()) {
	open := func() (all []viewer) {
		trimWindow(r)
		for _, wire := range everyWire {
			all = append(all,
				openStalled(r, view{grant: "plain", wire: wire, cursor: "start"}),
				openStalled(r, view{grant: "blue", wire: wire, cursor: "start", capture: "metadata"}),
				openStalled(r, view{grant: "blue", wire: wire, from: "all", showFleet: true}))
		}
		r.SettleNow()
		return all
	}
	old := publishLarge(r, "blue", "a0 b0", compressedBytes, 10)
	earlier := open()
	wantStalled(t, earlier)
	remove()
	r.SettleNow()
	fresh := publishLarge(r, "blue", removed, compressedBytes, 20)
	kept := old[len(fresh):]
	later := open()
	wantStalled(t, slices.Concat(earlier, later))

	readInStep(later, 48<<10, r.SettleNow)
	for _, c := range later {
		c.wantEvents(c.expected(slices.Concat(kept, fresh)))
	}
	// An earlier reader finishes its frame. It may then miss removed events, or be disconnected.
	readInStep(earlier, 48<<10, r.SettleNow)
	for _, c := range earlier {
		got, allowed := eventsOf(c.messages()), c.expected(slices.Concat(old, fresh))
		isForeign := func(m message) bool { return !slices.Contains(allowed, m) }
		if len(got) == 0 || !slices.Contains(allowed[:len(old)], got[0]) || slices.ContainsFunc(got, isForeign) {
			t.Fatalf("%+v got %v\nwant some of %v", c.view, got, allowed)
		}
	}
}

func TestLargeFramesOfRemovedEventsReachNoLaterReader(t *testing.T) {
	remove := func(r *aeptest.Rig, target string) {
		w := r.Ask("DELETE "+target, "Authorization: Bearer t-plain")
		r.SettleNow()
		w.WantResponse(" 200 ", `"found":true`)
	}
	t.Run("deleted session", func(t *testing.T) {
		aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
			checkRemoval(t, r, "a0", func() { remove(r, "/sessions?fleet=blue&session=a") })
		})
	})
	// SQLite rewrites the batch, in which b0 must not take the cursor of a0.
	t.Run("rewritten batch", func(t *testing.T) {
		aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
			checkRemoval(t, r.Rig, "a0", func() {
				remove(r.Rig, "/sessions?fleet=blue&session=a")
				time.Sleep(3 * r.FileConfig.UpkeepInterval)
			})
		})
	})
	t.Run("erased fleet", func(t *testing.T) {
		aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
			checkRemoval(t, r, "a0 b0", func() { remove(r, "/fleets?fleet=blue") })
		})
	})
	// The new events have the batch number and the indexes of the old ones.
	t.Run("replaced history", func(t *testing.T) {
		aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
			checkRemoval(t, r, "a0 b0", log.Replace)
		})
	})
}
