package fanout_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// archived is an engine that also keeps every entry, for its members' archives.
type archived struct {
	*simloop.Engine
	t   testing.TB
	all []*stream.Entry
}

// publish appends n events. Each has its position as its sequence.
func (a *archived) publish(n int, attrs func(i int) []string) {
	for i := range n {
		ev := event("s", int64(a.Log.Next()))
		ev.Attrs = attrs(i)
		a.all = append(a.all, a.Append(ev))
		if i%8 == 7 || i == n-1 {
			a.match()
		}
	}
}

// match takes short turns until the loops have matched all entries.
func (a *archived) match() {
	for i, l := range a.Loops {
		for {
			if p, _, ok := a.Sets[i].Reached(); !ok || p == a.Log.Next() {
				break
			}
			l.Wake()
			l.Poll()
			l.Turn(3)
		}
	}
}

// inTurn gives events to so many users in turn.
func inTurn(users int) func(int) []string {
	return func(i int) []string { return []string{"kind=any", fmt.Sprint("user=", i%users)} }
}

// from returns a subscription whose Cursor starts at p.
func (a *archived) from(p stream.Pos, filter string) *fanout.Sub {
	sub := subscription(a.t, "cursor", filter)
	sub.Track = false
	sub.Cursor = &fanout.Cursor{Archive: &archive{a, p}}
	return sub
}

type archive struct {
	of   *archived
	next stream.Pos
}

func (a *archive) Next() fanout.Step {
	if a.next >= a.of.Log.Oldest() {
		return fanout.Step{Live: a.next}
	}
	a.next++
	return fanout.Step{Entry: a.of.all[a.next-2]}
}

func (a *archive) Reopen(e *stream.Entry, undelivered bool) {
	if e != nil && undelivered {
		a.next = e.Pos()
	} else if e != nil {
		a.next = e.Pos() + 1
	}
}

func (*archive) Keeps(*stream.Entry) bool { return true }

// received returns the sequences of the events that c has got, by form.
func received(t *testing.T, c *simloop.Conn) map[stream.Form][]int64 {
	t.Helper()
	frames, _, err := c.Frames()
	if err != nil {
		t.Fatal(err)
	}
	got := map[stream.Form][]int64{}
	for _, f := range frames {
		if _, _, at, form, ok := f.Event(); ok {
			got[form] = append(got[form], at.Seq)
		}
	}
	return got
}

// R3100: the work follows what readers select, whichever way they come to read the log.
func TestCrowdDoesNotTestEveryEntry(t *testing.T) {
	const readers = 250
	type subscriber func(a *archived, c *simloop.Conn, filter string)
	f := func(name string, events int, before, after subscriber) {
		t.Run(name, func(t *testing.T) {
			limits := fanout.Limits{SoftBytes: 100, HardBytes: 150, StallAfter: time.Hour}
			a := &archived{t: t, Engine: simloop.New(simloop.Config{Loops: 2, LogEntries: 8192, Limits: limits})}
			for i := range readers {
				a.Connect("c", i%2, simloop.Unlimited, false)
			}
			each := func(do subscriber) {
				for i, c := range a.Conns {
					do(a, c, fmt.Sprint("attr:kind=any&attr:user=", i))
				}
				settle(t, a.Engine)
			}
			each(before)
			a.publish(events, inTurn(readers))
			each(after)
			for _, c := range a.Conns {
				if got := len(received(t, c)[0]); got != events/readers || !c.Member.Live() {
					t.Fatalf("%d events, want %d; live: %t", got, events/readers, c.Member.Live())
				}
			}
			tested := a.Sets[0].Stats().Tested + a.Sets[1].Stats().Tested
			t.Logf("%d tests", tested)
			if tested == 0 || tested > int64(12*events) {
				t.Errorf("%d tests for %d events", tested, events)
			}
			for range 3 {
				a.Clock.Advance(11 * time.Second)
				settle(t, a.Engine)
			}
			if n := a.Log.PostingsBytes(); n != 0 {
				t.Errorf("postings keep %d bytes without readers", n)
			}
		})
	}
	away := func(*archived, *simloop.Conn, string) {}
	returns := func(a *archived, c *simloop.Conn, filter string) { c.Subscribe(a.from(1, filter), fanout.Plan{}) }
	reads := func(_ *archived, c *simloop.Conn, _ string) { c.Socket.Room(simloop.Unlimited) }
	f("cursor", 5000, away, returns)
	f("unfinished block", 500, away, returns)
	f("several subscriptions", 5000, func(_ *archived, c *simloop.Conn, filter string) {
		c.Socket.Stall()
		c.Subscribe(subscription(t, "a", "session:other"), fanout.Plan{})
		c.Subscribe(subscription(t, "b", filter), fanout.Plan{})
	}, reads)
	f("self-paced", 5000, func(a *archived, c *simloop.Conn, filter string) {
		c.Subscribe(subscription(t, "a", filter), fanout.Plan{})
		settle(t, a.Engine)
		c.Socket.Stall()
	}, reads)
	f("mirror", 5000, away, func(_ *archived, c *simloop.Conn, filter string) {
		c.Member.StartMirror(&fanout.Mirror{Selector: subscription(t, "", filter).Selector, Begin: []byte("[begin]"), Next: 1})
	})
}

func TestOneSlowConsumerSkipsEntriesAndBuildsNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	for _, readers := range []int{1, 100} {
		const events = 10_000
		a := &archived{t: t, Engine: simloop.New(simloop.Config{})}
		for i := range readers {
			a.Connect("c", 0, 0, false).Subscribe(subscription(t, "a", fmt.Sprint("session:other", i)), fanout.Plan{})
		}
		for range events / 100 {
			a.publish(100, inTurn(10))
			settle(t, a.Engine)
		}
		if tested, bytes := a.Sets[0].Stats().Tested, a.Log.PostingsBytes(); tested > 20*events || (bytes > 0) != (readers > 1) {
			t.Errorf("%d readers: %d tests, %d bytes of postings", readers, tested, bytes)
		}
		for _, c := range a.Conns {
			c.Socket.Room(simloop.Unlimited)
			settle(t, a.Engine)
			if !c.Member.Live() {
				t.Fatal("not live: ", c.Reason)
			}
		}
	}
}

// R3100: skipping changes nothing that a reader receives.
func TestReturningReadersGetWhatANaiveFilterSelects(t *testing.T) {
	for seed := range uint64(9) {
		rng := rand.New(rand.NewPCG(seed, 0))
		window := []int{64, 512, 8192}[seed%3] // the last overtakes nobody
		limits := fanout.Limits{SoftBytes: 500, HardBytes: 1000, WindowBytes: 700, StallAfter: time.Hour}
		a := &archived{t: t, Engine: simloop.New(simloop.Config{Loops: 2, LogEntries: window, Limits: limits})}
		user := func() string { return fmt.Sprint("user=", rng.IntN(1+rng.IntN(300))) }
		team := func() string { return fmt.Sprint("team=", rng.IntN(5)) }
		filter := func() string {
			return []string{"all", "attr:" + team(), "attr:" + user(), "attr:" + user(), "attr:" + user() + "|" + user(), "attr:" + team() + "&attr:" + user()}[rng.IntN(6)]
		}
		starts := map[*fanout.Sub]stream.Pos{}
		for range 30 {
			a.publish(rng.IntN(150), func(int) []string { return []string{user(), team()} })
			c := a.Connect("c", rng.IntN(2), rng.IntN(2000), false)
			p := 1 + stream.Pos(rng.IntN(len(a.all)+1))
			sub := a.from(p, filter())
			starts[sub] = p
			c.Subscribe(sub, fanout.Plan{})
			if c = a.Conns[rng.IntN(len(a.Conns))]; window == 8192 && c.Member.Subs() < 4 {
				sub = subscription(t, fmt.Sprint(c.Member.Subs()), filter())
				sub.Form = stream.Form(c.Member.Subs())
				starts[sub] = a.Log.Next()
				c.Subscribe(sub, fanout.Plan{})
			}
			for range 5 {
				a.Conns[rng.IntN(len(a.Conns))].Socket.Room(rng.IntN(5000))
			}
			if rng.IntN(3) == 0 {
				a.Log.SweepPostings()
			}
		}
		for i, c := range a.Conns {
			c.Socket.Room(simloop.Unlimited)
			settle(t, a.Engine)
			if !c.Member.Live() {
				t.Fatalf("seed %d: reader %d is not live: %v", seed, i, c.Reason)
			}
			got := received(t, c)
			c.Member.EachSub(func(sub *fanout.Sub) {
				var want []int64
				for _, e := range a.all[starts[sub]-1:] {
					if sub.Selector.Match(e.Event) {
						want = append(want, e.Seq)
					}
				}
				if !slices.Equal(got[sub.Form], want) {
					t.Fatalf("seed %d: reader %d of %s got %v, want %v", seed, i, sub.Selector.Canonical(), got[sub.Form], want)
				}
			})
		}
	}
}
