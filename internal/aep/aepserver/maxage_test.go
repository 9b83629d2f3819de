package aepserver_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const (
	maxSubscriberAge = 20 * time.Second
	subscribeFromNow = `{"type":"subscribe","id":"q","cursor":"now"}`
)

func wasShutDown(w *aeptest.Wire) bool {
	return strings.Contains(string(w.Received()), "shutting-down")
}

// Covers R3306.
func TestSubscribersLiveBetweenHalfAndAllOfTheMaximumAge(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.Config.MaxSubscriberAge = maxSubscriberAge
	var all []*aeptest.Wire
	for range 30 {
		socket := r.Socket()
		socket.Say(subscribeFromNow)
		all = append(all, socket, sendGet(r, "/stream?cursor=now", ""))
	}
	f := func(wait time.Duration, least, most int) {
		t.Helper()
		r.Pass(wait)
		ended := 0
		for _, w := range all {
			if wasShutDown(w) {
				ended++
			}
		}
		if ended < least || ended > most {
			t.Errorf("%d have ended, want %d to %d", ended, least, most)
		}
	}
	f(maxSubscriberAge/2, 0, 0)
	f(maxSubscriberAge/4, 1, 59)
	f(maxSubscriberAge/4+loop.TimerTick, 60, 60)
	r.WantCounts("at the end", 0, 0)
	if n := r.Surface.AgeTimerCount(); n != 0 {
		t.Errorf("%d timers have outlived their connections", n)
	}
}

// Covers R3306.
func TestTheMaximumAgeSparesConnectionsThatACursorCannotRestore(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	socket := func(texts ...string) *aeptest.Wire {
		w := r.Socket()
		w.Say(texts...)
		return w
	}
	unlimited := socket(subscribeFromNow)
	r.Config.MaxSubscriberAge = maxSubscriberAge
	claimant := r.Upgrade()
	claimant.Say(aeptest.HelloClaiming("a", "claimed"), subscribeFromNow)
	mixed := socket(subscribeFromNow, `{"type":"subscribe","id":"plain"}`)
	spared := map[string]*aeptest.Wire{
		"no setting":              unlimited,
		"claimant":                claimant,
		"second subscription":     mixed,
		"no subscription":         socket(),
		"socket without a cursor": socket(`{"type":"subscribe","id":"plain"}`),
		"watching socket":         socket(subscribeFromNow, `{"type":"watch","id":"w"}`),
		"publisher":               socket(aeptest.StartOf("a", "s"), `{"type":"release","session":"s"}`, subscribeFromNow),
		"sender of a command":     socket(subscribeFromNow, aeptest.PauseOf("a", "claimed")),
		"stream without a cursor": sendGet(r, "/stream", ""),
		"watching stream":         sendGet(r, "/sessions?watch=1", ""),
	}
	r.Pass(2 * maxSubscriberAge)
	for name, w := range spared {
		if wasShutDown(w) {
			t.Errorf("%s: ended", name)
		}
	}
	mixed.Say(`{"type":"unsubscribe","id":"plain"}`)
	r.Pass(maxSubscriberAge + loop.TimerTick)
	if !wasShutDown(mixed) {
		t.Error("a socket stays although only its subscription with a cursor is left")
	}
}
