package publish

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// Covers R1743.
func TestRefusalAfterACopyThatMayHaveArrived(t *testing.T) {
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
