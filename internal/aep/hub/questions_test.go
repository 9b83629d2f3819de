package hub_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R1701.
func TestASecondTextIsCountedAndLogged(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	f := func(seq int, source, prompt string, want int64) {
		t.Helper()
		text := aeptest.Typed(seq, "attention.requested", fmt.Sprintf(`,"data":{"prompt":%q}`, prompt))
		r.Post(strings.NewReplacer(fmt.Sprintf(`"e%d"`, seq), `"q"`, `"source":"x"`, `"source":"`+source+`"`).Replace(text))
		if got := r.Hub.Counters().SecondTexts; got != want {
			t.Errorf("after %q from %s: %d second texts, want %d", prompt, source, got, want)
		}
	}
	f(0, "x", "rm -rf data", 0)
	f(0, "x", "rm -rf data", 0)
	r.Post(aeptest.Typed(1, "attention.timeout", `,"subject":"q"`))
	f(0, "x", "rm -rf data", 0)
	f(2, "x", "git log", 1)
	f(3, "y", "ls", 2)
	aeptest.WantInOrder(t, log.String(), "repeated with another text", "id=q")
}
