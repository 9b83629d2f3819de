package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const firstCreditBytes, pacedEventBytes = 1 << 20, 100 << 10

// moment is enough for many commits.
const moment = 20 * time.Millisecond

func notices(count int) (events []string) {
	for seq := range count {
		events = append(events, aeptest.Notice(seq, pacedEventBytes))
	}
	return events
}

// pacedFlood paces the fleet blue, and has a socket send it 6 MB and a ping.
func pacedFlood(r *aeptest.Rig) (fanout.Publishers, *aeptest.Wire) {
	flood := r.JoinAs("blue")
	blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
	blue.Pace(0)
	flood.Say(append(notices(60), `{"type":"ping"}`)...)
	r.Elapse(moment)
	return blue, flood
}

// Covers R425 and R1800.
func TestAPacedFleetPublishesHalfOfWhatItsSubscribersPass(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		wantLogged := func(want int64) {
			t.Helper()
			if got := r.Hub.Events.TotalBytes(); got > want || got < want-2*pacedEventBytes {
				t.Errorf("%d bytes are in the log, want nearly %d", got, want)
			}
		}
		blue, flood := pacedFlood(r)
		wantLogged(firstCreditBytes)
		blue.Pace(2 << 20)
		r.Elapse(moment)
		wantLogged(firstCreditBytes + 1<<20)
		blue.EndPace()
		r.Elapse(moment)
		aeptest.WantInOrder(t, flood.Answers(), "pong")
		if holds := r.Hub.Holds(); holds[len(holds)-1].For != hub.HeldForSubscribers {
			t.Errorf("the holds are %v", holds)
		}
	})
}

// Covers R425 and R2401.
func TestAPaceHoldsNothingOnceTheRelayStops(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		blue, flood := pacedFlood(r)
		defer r.Settle()
		defer blue.EndPace()
		r.Surface.SealRequests()
		blue.Pace(0)
		r.Elapse(moment)
		aeptest.WantInOrder(t, flood.Answers(), "pong")
	})
}

// Covers R425 and R1802.
func TestAPaceDelaysOnlyTheBusySendersOfItsFleet(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		blue, _ := pacedFlood(r)
		defer r.Settle()
		defer blue.EndPace()
		passes := func(what, fleet string, events ...string) {
			w := r.JoinAs(fleet)
			w.Say(append(events, `{"type":"ping"}`)...)
			r.Elapse(moment)
			if got := w.Answers(); !strings.Contains(got, "pong") {
				t.Errorf("%s got %q", what, got)
			}
		}
		question := aeptest.Typed(0, "attention.requested", "")
		passes("a light sender", "blue", burst("light", 50)...)
		passes("a busy sender's question", "blue", aeptest.OfSession("busy", aeptest.Notice(0, 2<<20)), aeptest.OfSession("asks", question))
		passes("another fleet", "red", burst("other", 200)...)
	})
}

// Covers R425.
func TestWithoutCreditASenderGetsALittleInEachSecond(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		socket := r.JoinAs("blue")
		blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
		blue.Pace(0)
		r.StartPost("blue", notices(12)...).WantSoon(" 202 ") // more than the credit
		for range 4 {
			r.Store.Tick()
		}
		for seq := range 100 {
			socket.Say(aeptest.Notice(100+seq, 600))
		}
		for second := range 4 {
			r.Elapse(moment)
			if n := int(r.Hub.Events.Next()) - 13; n < 4*(second+1) || n > 5*(second+1) {
				t.Errorf("%d events of 1 KiB have passed in %d s", n, second+1)
			}
			r.Store.Tick()
		}
		blue.EndPace()
		r.Settle()
	})
}

// Covers R425.
func TestTheSlowestLoopSetsThePace(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		slowLoop, flood := pacedFlood(r)
		quickLoop := r.Store.Publishers(new(store.Worker), &auth.Grant{}, r.Hub.Find("blue"))
		passes := func(what string, wantBytes int64, step func()) {
			t.Helper()
			before := r.Hub.Events.TotalBytes()
			step()
			r.Elapse(moment)
			if got := r.Hub.Events.TotalBytes() - before; got < wantBytes-pacedEventBytes || got > wantBytes+2*pacedEventBytes {
				t.Errorf("%s: %d bytes have passed, want %d", what, got, wantBytes)
			}
		}
		passes("credit from the quick loop", 0, func() { quickLoop.Pace(4 << 20) })
		passes("the end of the slow loop's pace", firstCreditBytes+2<<20, slowLoop.EndPace)
		quickLoop.EndPace()
		r.Elapse(moment)
		aeptest.WantInOrder(t, flood.Answers(), "pong")
	})
}

// Covers R425.
func TestOnlySomeCreditIsSavedForTheNextPeriod(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		flood := r.JoinAs("blue")
		blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
		blue.Pace(100 << 20)
		for range 4 {
			r.Store.Tick()
		}
		flood.Say(notices(30)...)
		r.Elapse(moment)
		if got := r.Hub.Events.TotalBytes(); got > firstCreditBytes || got < firstCreditBytes-2*pacedEventBytes {
			t.Errorf("%d bytes have passed", got)
		}
		blue.EndPace()
		r.Settle()
	})
}

// Covers R1806.
func TestAPaceCountsAsALimitOfTheCPU(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		blue, _ := pacedFlood(r)
		r.Store.Tick()
		if got := r.Store.IngestState().Bottleneck; got != store.CPUBottleneck {
			t.Errorf("the bottleneck is %v", got)
		}
		blue.EndPace()
		r.Settle()
	})
}

// Covers R425.
func TestWhichFleetWaitsForASubscriber(t *testing.T) {
	for _, c := range []struct {
		reader     string
		publishers []string
		want       string
	}{
		{"blue", []string{"red", "blue"}, "blue"},
		{"plain", []string{"plain"}, auth.DefaultFleet},
		{"plain", []string{"red"}, ""},
		{"plain", []string{"red", "plain"}, ""},
	} {
		aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
			for i, reader := range []*aeptest.Wire{r.JoinAs(c.reader, `{"type":"subscribe"}`), r.StartStream(c.reader, "", "")} {
				reader.Stall()
				for _, name := range c.publishers {
					session := fmt.Sprint(name, i)
					for _, ev := range notices(20) {
						r.JoinAs(name, aeptest.OfSession(session, ev))
						r.Elapse(moment)
					}
				}
				reader.Room(1000)
				r.Run()
				reader.Room(1000)
				for range 5 { // the loop is too busy for that socket
					r.Clock.Advance(12 * time.Millisecond)
					r.Loop.Turn(0)
				}
				wantPaced(r, c.want)
				reader.Reset()
				r.Elapse(time.Second)
				wantPaced(r, "")
			}
		})
	}
}

func wantPaced(r *aeptest.Rig, name string) {
	r.T.Helper()
	for _, f := range r.Hub.All() {
		if got := f.Paced.Load(); got != (f.Name == name) {
			r.T.Errorf("%s is paced: %v; want only %q", f.Name, got, name)
		}
	}
}

// Covers STORE-2.
func TestAFleetWithoutAWindowLeadsTheLoopsByAnEighthOfTheLog(t *testing.T) {
	r := aeptest.NewRig(t, 1<<30)
	r.Socket()
	fleet := r.Hub.Find(auth.DefaultFleet)
	entries, _ := r.Hub.Events.Capacity()
	var stored storedCount
	for _, text := range burst("s", entries/4) {
		r.Store.SubmitOne(store.Submission{Worker: r.Store.FirstWorker(), Fleet: fleet, From: &stored}, aeptest.Parsed(t, text))
	}
	if int(stored) != entries/8 {
		t.Errorf("%d events were stored before the loop ran, want %d", stored, entries/8)
	}
	if !r.Surface.Ready() {
		t.Error("that lead makes the relay unready")
	}
}

type storedCount int

func (n *storedCount) OnStored(*aep.Event, error) { *n++ }

// Covers R425.
func TestOneLargeRequestPassesInEachPeriod(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.JoinAs("blue")
		blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
		blue.Pace(0)
		r.StartPost("blue", notices(20)...).WantSoon(" 202 ")
		for period := range 2 {
			blue.Pace(2 * 25 * pacedEventBytes) // enough for one, but not for two
			next := r.StartPost("blue", aeptest.OfSession(fmt.Sprint("p", period), aeptest.Notice(0, 20*pacedEventBytes)))
			for range 4 {
				next.WantSilence()
				r.Store.Tick()
			}
			next.WantSoon(" 202 ")
		}
		blue.EndPace()
	})
}

// Covers R425 and R1802.
func TestManyLightSendersOfAPacedFleetTakeTurns(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.JoinAs("blue")
		fleet, w := r.Hub.Find("blue"), r.Store.FirstWorker()
		blue := r.Store.Publishers(w, &auth.Grant{}, fleet)
		var sent, stored [100]storedCount
		for round := range 60 {
			blue.Pace(40 << 10)
			for i := range sent {
				if sent[i] == stored[i] {
					sent[i]++
					sub := store.Submission{Worker: w, Fleet: fleet, From: &stored[i], Sender: i, Pipelined: true}
					r.Store.SubmitOne(sub, aeptest.Parsed(t, aeptest.Notice(round*len(sent)+i, 1000)))
				}
			}
			r.Elapse(moment)
		}
		if least, most := slices.Min(stored[:]), slices.Max(stored[:]); most-least > 3 || most > 40 {
			t.Errorf("the senders have stored between %d and %d events", least, most)
		}
		blue.EndPace()
		r.Settle()
	})
}

// Covers R425.
func TestNobodyWaitsForAnObserverOfAllFleets(t *testing.T) {
	r := aeptest.NewRig(t, 1<<30)
	r.Publish("a0")
	observer := &auth.Grant{AllFleets: true, May: auth.Observe}
	if r.Store.Publishers(r.Store.FirstWorker(), observer, r.Hub.Find(auth.DefaultFleet)) != nil {
		t.Error("the default fleet waits for it")
	}
}

// Covers R425.
func TestAPacedFleetEarnsOnlyFromItsOwnEvents(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.JoinAs("blue")
	r.JoinAs("red")
	blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
	for name, want := range map[string]bool{"blue": true, "red": false} {
		e := r.Hub.Find(name).Key.Entry(aeptest.Parsed(t, aeptest.Routine(0)))
		if got := blue.Published(e); got != want {
			t.Errorf("an event of %s counts for blue: %v", name, got)
		}
	}
}

// Covers R425.
func TestWhoHasSpentLeastGoesOnFirst(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.JoinAs("blue")
		blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
		blue.Pace(0)
		send := func(session string, size int) *aeptest.Wire {
			w := r.JoinAs("blue")
			for seq := range 2 {
				w.Say(aeptest.OfSession(session, aeptest.Notice(seq, size)))
			}
			w.Say(aeptest.PingText)
			return w
		}
		large, small := send("large", 2<<20), send("small", 300<<10)
		small.WantSilence()
		blue.Pace(1 << 20)
		small.WantSoon("pong")
		large.WantSilence()
		blue.EndPace()
		large.WantSoon("pong")
	})
}

// Covers R425.
func TestATokensQuestionsDoNotDelayItsOtherRequests(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.JoinAs("blue")
		blue := r.Store.Publishers(r.Store.FirstWorker(), &auth.Grant{}, r.Hub.Find("blue"))
		blue.Pace(0)
		question := aeptest.Typed(0, "attention.requested", `,"data":{"prompt":"`+strings.Repeat("x", 2<<20)+`"}`)
		r.StartPost("blue", aeptest.OfSession("asks", question)).WantSoon(" 202 ")
		r.StartPost("blue", notices(1)...).WantSoon(" 202 ")
		blue.EndPace()
	})
}

// doctor goes by the duration. Covers R1800.
func TestOneLongWaitCountsAsALongHold(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		blue, _ := pacedFlood(r)
		for range 100 {
			blue.Pace(0)
			r.Elapse(moment)
		}
		if holds := r.Hub.Holds(); holds[len(holds)-1].Duration < 100*moment {
			t.Errorf("the holds are %v", holds)
		}
		blue.EndPace()
		r.Settle()
	})
}
