package publish

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R1743.
func TestRefusalAfterACopyThatMayHaveArrived(t *testing.T) {
	t.Parallel()
	const silence = `{"type":"pong"}`
	refusal := func(code string) string { return `{"type":"error","cause":"c","code":"` + code + `"}` }
	f := func(first, later string, want error) {
		t.Run(later, func(t *testing.T) {
			t.Parallel()
			address := answering(t, append([]string{first}, slices.Repeat([]string{refusal(later)}, 20)...)...)
			o := Order{Type: TypePause, Session: "s", ID: "c", Window: 4 * time.Second}
			r, err := Command(t.Context(), relayAt(t, address, testToken), o)
			if !errors.Is(err, want) || r.Decision != Unanswered || (r.Refusal != nil) != (want == nil) {
				t.Errorf("after %s: %+v, %v, want %v", first, r, err, want)
			}
		})
	}
	f(silence, "unsupported", nil)
	f(refusal("unconfirmed"), "unauthorized", nil)
	f(refusal("unavailable"), "no-route", ErrUnclaimed)
}

// Covers R1743.
func TestRejectionOfALaterCopy(t *testing.T) {
	t.Parallel()
	f := func(name string, rejections int, want Decision) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := testrelay.SpawnKilled(t, "AEP_TOKEN="+testToken)
			a := newAgent(t, p)
			go func() {
				a.handle()
				second := a.handle()
				rejected := relaytest.Event{Type: typeRejected, Session: "s", Seq: 1, Cause: second.IDString(), Data: `{"reason":"invalid"}`}
				a.say(slices.Repeat([]string{rejected.JSON()}, rejections)...)
			}()
			o := order(TypePause)
			o.Window = 6 * time.Second
			r, err := Command(t.Context(), relayAt(t, "http://"+p.Addr, testToken), o)
			if err != nil || r.Decision != want || (r.Refusal != nil) != (want == Unanswered) {
				t.Errorf("%+v, %v, want %v", r, err, want)
			}
		})
	}
	f("a restarted agent", 1, Unanswered)
	f("a slow agent", resends+1, Rejected)
}
