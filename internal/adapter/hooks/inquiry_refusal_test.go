package hooks

import "testing"

// In a conflict, readers offer "deny" whatever the options are.
//
// R2251, R2506
func TestDenialStopsAQueryThatDoesNotOfferIt(t *testing.T) {
	q := Query{Options: []Option{{ID: "a"}, {ID: "b"}}}
	v := q.VerdictOf(OptionDeny, "forged")
	if want := (Verdict{Option: OptionDeny, Text: "forged", Stopped: true}); v != want {
		t.Errorf("not offered: got %+v, want %+v", v, want)
	}
	q.Options = append(q.Options, Option{ID: OptionDeny})
	v = q.VerdictOf(OptionDeny, "")
	if v != (Verdict{Option: OptionDeny}) {
		t.Errorf("offered: got %+v, want a denial", v)
	}
}
