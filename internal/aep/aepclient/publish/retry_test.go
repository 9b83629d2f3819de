package publish

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestCommandRetriesWhatPasses(t *testing.T) {
	t.Parallel()
	const (
		twice = `"ambiguous","detail":"more than one connection claims this session"`
		gone  = `"no-route"`
	)
	f := func(name string, o Order, want error, refusals ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var answers []string
			for _, refusal := range refusals {
				answers = append(answers, `{"type":"error","cause":"c","code":`+refusal+`}`)
			}
			o.Type, o.Session, o.ID = TypePause, "s", "c"
			r, err := Command(t.Context(), relayAt(t, answering(t, answers...), testToken), o)
			if !errors.Is(err, want) || (r.Decision == Accepted) != (want == nil) {
				t.Errorf("%+v, %v, want %v", r, err, want)
			}
		})
	}
	f("a change of network", Order{Window: patience}, nil, twice, gone)
	f("a rate", Order{Window: patience}, nil, `"limit-exceeded","detail":"too many events"`)
	f("an agent that reconnects", Order{Window: patience, Reconnect: patience}, nil, gone)
	f("an unknown session", Order{Window: patience}, ErrUnclaimed, gone)
	f("two fleets", Order{Window: patience}, ErrNoRoute, `"ambiguous","detail":"more than one fleet holds this session"`)
	f("a size", Order{Window: patience}, ErrFinal, `"limit-exceeded","detail":"it is larger than 1 byte"`)
	f("two live agents", Order{Window: 3 * time.Second}, ErrNoRoute, slices.Repeat([]string{twice}, 9)...)
}
