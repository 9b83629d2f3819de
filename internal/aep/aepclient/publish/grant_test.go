package publish

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestGrantRefusesALineOrTheWholeRun(t *testing.T) {
	r := fixture.StartUnchecked(t, testrelay.Access(t, `grant = [
		{name = "narrow", token = "narrow", may = ["publish"], filter = '{"session":"mine"}'},
		{name = "wall", token = "wall", may = ["observe"]},
	]`))
	t.Cleanup(func() { fixture.Stop(t, r) })
	var input strings.Builder
	for seq, session := range []string{"mine", "mine", "other", "mine", "mine"} {
		input.WriteString(relaytest.Event{Session: session, Seq: uint64(seq)}.JSON() + "\n")
	}
	for _, socket := range []*Socket{nil, {}} {
		var refused []Refusal
		run := func(token string) (Stats, error) {
			to, err := client.New(r.Addr(), token)
			if err != nil {
				t.Fatal(err)
			}
			defer to.HTTP.CloseIdleConnections()
			o := Options{Socket: socket, Refused: func(r Refusal) { refused = append(refused, r) }}
			return Run(t.Context(), to, strings.NewReader(input.String()), o)
		}
		if _, err := run("wall"); !errors.Is(err, ErrFinal) || !strings.Contains(err.Error(), "publish") {
			t.Errorf("socket %v, without the right: %v", socket, err)
		}
		stats, err := run("narrow")
		if err != nil || stats.Events != 4 || len(refused) != 1 || refused[0].Line != 3 || !strings.Contains(refused[0].Reason, "filter") {
			t.Errorf("socket %v: %+v, refused %+v: %v", socket, stats, refused, err)
		}
	}
}
