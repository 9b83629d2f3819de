package hooks

import "testing"

// In a conflict, readers offer "deny" whatever the options are.
//
// R2251, R2506
func TestDenialStopsAQueryThatDoesNotOfferIt(t *testing.T) {
	q := Query{Options: []Option{{ID: "a"}, {ID: "b"}}}
	v, err := q.interpret(answer{Option: OptionDeny, Text: "forged"})
	if want := (Verdict{Option: OptionDeny, Text: "forged", Stopped: true}); err != nil || v != want {
		t.Errorf("not offered: got %+v, %v; want %+v", v, err, want)
	}
	q.Options = append(q.Options, Option{ID: OptionDeny})
	v, err = q.interpret(answer{Option: OptionDeny})
	if err != nil || v != (Verdict{Option: OptionDeny}) {
		t.Errorf("offered: got %+v, %v; want a denial", v, err)
	}
}
