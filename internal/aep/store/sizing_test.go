package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// perEvent is the work of an event on the simulated disk, which allows 10,000 a second.
const perEvent = 100 * time.Microsecond

// pump is a relay on a simulated disk. The fleet blue publishes as fast as it can, and red asks.
type pump struct {
	*aeptest.Rig
	disk    *historytest.Disk
	publish func() // offers the next events, if the earlier ones are taken
	reader  *aeptest.Wire
	asker   *aeptest.Wire
	asked   int
	ticked  time.Time
}

// withPump runs a test for sockets and for requests.
func withPump(t *testing.T, sync time.Duration, test func(*testing.T, *pump)) {
	for name, publisher := range map[string]func(*pump) func(){"sockets": (*pump).sockets, "requests": (*pump).requests} {
		t.Run(fmt.Sprint(name, " at ", sync), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &pump{disk: historytest.NewDisk(sync, perEvent), ticked: time.Now()}
				p.Rig = aeptest.NewHistoryRig(t, history.Config{Log: p.disk, LiveEvents: 1 << 15, LiveBytes: 64 << 20})
				p.reader = p.JoinAs("red", `{"type":"subscribe"}`)
				p.asker = p.JoinAs("red")
				p.publish = publisher(p)
				p.ask()
				test(t, p)
				p.disk.SetSpeed(0, 0)
				p.Elapse(200 * time.Millisecond) // Settle alone has too few commits for the backlog
				p.Settle()
				if n := p.Budget.UsedBytes(); n != 0 {
					t.Errorf("%d bytes still wait to be stored", n)
				}
			})
		})
	}
}

func piece(session string, seq int) string {
	return aeptest.OfSession(session, aeptest.Typed(seq, "progress.status", ""))
}

// sockets keeps more events waiting in four sockets than any window admits.
func (p *pump) sockets() func() {
	var wires []*aeptest.Wire
	for range 4 {
		wires = append(wires, p.JoinAs("blue"))
	}
	sent := 0
	return func() {
		for ; sent < int(p.Journal.Stats().Records)+3000; sent++ {
			text := piece(fmt.Sprint("s", sent%len(wires)), sent/len(wires))
			wires[sent%len(wires)].OnData([]byte(aeptest.ClientFrame(relaytest.OpText, text)))
		}
	}
}

// requests does the same with requests of 20 events.
func (p *pump) requests() func() {
	sent := 0
	return func() {
		for sent < int(p.Journal.Stats().Records)+3000 {
			var events []string
			for range 20 {
				events = append(events, piece("s", sent))
				sent++
			}
			p.AnswerToPost("blue", events...)
		}
	}
}

// run lets d pass under the load, and returns the events stored in a second.
func (p *pump) run(d time.Duration) (rate float64) {
	before := p.Journal.Stats().Records
	for range d / time.Millisecond {
		p.publish()
		p.Elapse(time.Millisecond)
		if time.Since(p.ticked) >= time.Second {
			p.ticked = time.Now()
			p.Surface.Tick()
		}
	}
	return float64(p.Journal.Stats().Records-before) / d.Seconds()
}

// ask returns how long a question of red takes to its reader.
func (p *pump) ask() time.Duration {
	began := time.Now()
	p.asker.Say(aeptest.OfSession("asks", aeptest.Typed(p.asked, "attention.requested", "")))
	p.asked++
	for !strings.Contains(p.reader.Answers(), "attention.requested") && time.Since(began) < time.Minute {
		p.run(time.Millisecond)
	}
	return time.Since(began)
}

// wantGoals checks that the relay works for at least a third of the time, although nothing overlaps
// on this disk, and that a question waits for less than two commits.
func (p *pump) wantGoals(sync, perEvent time.Duration) {
	p.T.Helper()
	rate := p.run(200*time.Millisecond + 4*sync)
	if busy := rate * perEvent.Seconds(); busy < 0.33 {
		p.T.Errorf("with a sync of %v, the relay stores %.0f events a second and works for %.2f of the time", sync, rate, busy)
	}
	var waited time.Duration
	const questions = 7
	for i := range questions {
		p.run(time.Duration(i+1) * (sync/3 + time.Millisecond))
		waited += p.ask()
	}
	if mean := waited / questions; mean > 15*time.Millisecond+4*sync {
		p.T.Errorf("with a sync of %v, a question takes %v", sync, mean)
	}
}

// Covers R1800, R1801.
func TestASlowDiskCostsLatencyAndLittleRate(t *testing.T) {
	for _, sync := range []time.Duration{2 * time.Millisecond, 10 * time.Millisecond, 40 * time.Millisecond} {
		withPump(t, sync, func(t *testing.T, p *pump) {
			p.run(300*time.Millisecond + 10*sync)
			p.wantGoals(sync, perEvent)
		})
	}
}

// Covers R1801.
func TestTheWindowFollowsTheDiskAndTheLoad(t *testing.T) {
	withPump(t, 2*time.Millisecond, func(t *testing.T, p *pump) {
		p.run(200 * time.Millisecond)
		for _, next := range []struct{ sync, perEvent time.Duration }{
			{30 * time.Millisecond, perEvent}, {30 * time.Millisecond, 5 * perEvent}, {2 * time.Millisecond, perEvent},
		} {
			p.disk.SetSpeed(next.sync, next.perEvent)
			p.run(1500 * time.Millisecond)
			p.wantGoals(next.sync, next.perEvent)
		}
	})
}

// Covers R802, R1803, R1805.
func TestAfterAStallCommitsStaySmallAndAQuestionGoesFirst(t *testing.T) {
	withPump(t, 10*time.Millisecond, func(t *testing.T, p *pump) {
		p.run(400 * time.Millisecond)
		before := p.Store.Window(true)
		release := p.disk.Hold()
		p.run(2100 * time.Millisecond)
		for i := range 100 { // the windows are open, so these join the backlog
			p.AnswerToPost("blue", burst(fmt.Sprint("late", i), 80)...)
		}
		stalled := len(p.disk.Commits())
		p.asker.Say(aeptest.OfSession("asks", aeptest.Typed(99, "attention.requested", "")))
		release()
		p.run(3 * time.Second)

		isQuestion := func(b history.NewBatch) bool { return b.Fleet == "red" }
		if !slices.ContainsFunc(p.disk.Commits()[stalled+1], isQuestion) {
			t.Error("the commit after the stall lacks the question")
		}
		for _, commit := range p.disk.Commits() {
			events := 0
			for _, b := range commit {
				records, _ := history.Unpack(b.Parts[0].Data)
				events += len(records)
			}
			if events > 1<<15/8 {
				t.Errorf("a commit has %d events", events)
			}
		}
		if after := p.Store.Window(true); after > 2*before || after < before/2 {
			t.Errorf("the stall has changed the window from %d to %d", before, after)
		}
	})
}

// Covers R1801.
func TestTheWindowShrinksWhileTheLoopsAreTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewHistoryRig(t, history.Config{Log: historytest.NewDisk(time.Millisecond, 0), LiveEvents: 1 << 15, LiveBytes: 64 << 20})
		p := &pump{Rig: r}
		r.JoinAs("plain", `{"type":"subscribe"}`)
		r.JoinAs("red").Say(piece("other", 0))
		p.publish = p.sockets()
		p.run(20 * time.Millisecond)
		quick := r.Store.Window(true)
		for range 20 {
			p.publish()
			time.Sleep(50 * time.Millisecond) // the loop is busy with something else
			r.Run()
		}
		if slow := r.Store.Window(true); slow > quick/4 {
			t.Errorf("the window has gone from %d to %d", quick, slow)
		}
		r.Elapse(100 * time.Millisecond)
	})
}

// Covers R807.
func TestOneSocketCanFillTheWindowOfAFarLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := historytest.NewDisk(50*time.Millisecond, 0)
		r := aeptest.NewHistoryRig(t, history.Config{Log: disk, LiveEvents: 1 << 15, LiveBytes: 64 << 20})
		w := r.JoinAs("blue")
		w.Say(piece("s", 0))
		r.Elapse(60 * time.Millisecond)
		release := disk.Hold()
		w.Say(burst("far", 5000)...)
		r.Elapse(0)
		wantHeldForEvents(r, "blue") // by its window, and not by the socket's own limit before that
		if window := r.Store.Window(false); window*len(piece("far", 0)) < store.MinAheadBytes*3/2 {
			t.Errorf("a window of %d events shows nothing", window)
		}
		release()
		r.Settle()
	})
}

// Covers R1806.
func TestTheBottleneckIsNamed(t *testing.T) {
	withPump(t, time.Millisecond, func(t *testing.T, p *pump) {
		want := func(what string, wait time.Duration, bottleneck store.Bottleneck) {
			t.Helper()
			if got := p.Store.IngestState(); got.CommitWait != wait || got.Bottleneck != bottleneck {
				t.Errorf("%s: %+v, want a wait of %v and the bottleneck %d", what, got, wait, bottleneck)
			}
		}
		p.disk.SetSpeed(time.Millisecond, 10*perEvent)
		p.run(2100 * time.Millisecond)
		want("costly events", time.Millisecond, store.CPUBottleneck)
		release := p.disk.Hold()
		p.run(2 * time.Second)
		want("a stall", time.Millisecond, store.LogBottleneck)
		release()
		p.disk.SetSpeed(time.Millisecond, 0)
		p.publish = func() {}
		p.run(2 * time.Second)
		want("no load", time.Millisecond, store.NoBottleneck)
	})
}
