package sessions

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/render"
)

// Covers R1246 and R1747.
func TestScreenShowsPairAsOne(t *testing.T) {
	used := func(tokens int, cost float64) string {
		return fmt.Sprintf(`,"usage":{"input_tokens":%d,"cost":%g,"currency":"USD"}`, tokens, cost)
	}
	f := func(want string, rows ...string) {
		t.Helper()
		var v View
		apply(t, &v, append(append([]string{snapshot}, rows...), snapshotEnd)...)
		for range 2 { // drawing changes no row
			if got := v.Screen(render.Options{Width: 120}, 10, ourClock)[0]; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
	otel := rowOf("a.otel", "active", 0, used(100, 2))
	f("1 session: 1 active; $2.00; 100 tokens", otel)
	f("1 session: 1 idle; $2.00; 100 tokens", otel, rowOf("a", "idle", 0, ""))
	f("1 session: 1 idle; $2.00; 120 tokens", otel, rowOf("a", "idle", 0, used(120, 1)))
	f("2 sessions: 1 idle, 1 ended; $2.00; 100 tokens", otel, rowOf("a", "ended", 0, used(60, 1)), rowOf("a.2", "idle", 0, used(30, 0.5)))
	f("2 sessions: 1 active, 1 idle; $3.00; 101 tokens", otel, rowOf("a", "idle", 0, `,"fleet":"other"`+used(1, 1)))
	f("2 sessions: 1 active, 1 idle; $3.00; 101 tokens", otel, rowOf("a.b", "idle", 0, used(1, 1)))
	const ann, bob = `,"owner":"ann"`, `,"owner":"bob"`
	f("1 session: 1 idle; $2.00; 100 tokens", otel, rowOf("a", "idle", 0, ann))
	otel = rowOf("a.otel", "active", 0, ann+used(100, 2))
	f("1 session: 1 idle; $2.00; 100 tokens", otel, rowOf("a", "idle", 0, ann))
	f("2 sessions: 1 active, 1 idle; $2.00; 100 tokens", otel, rowOf("a", "idle", 0, bob))
	f("2 sessions: 1 active, 1 idle; $2.00; 100 tokens", otel, rowOf("a", "idle", 0, ""))
}

// Covers R1240.
func TestNamePrefersASessionThatTakesCommands(t *testing.T) {
	shop := render.Origin{Project: "shop"}
	l := List{Sessions: []Session{{Name: "a1.otel", Origin: shop}, {Name: "a1", Origin: shop}, {Name: "b1.otel", Origin: shop}}}
	for name, want := range map[string]string{"a": "a1", "shop": "a1", "b": "b1.otel", "a1.otel": "a1.otel"} {
		var got []string
		for _, s := range l.Named(name) {
			got = append(got, s.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s means %q, want %s", name, got, want)
		}
	}
}
