package fleetload

import (
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

func TestBoardReportsEachAudience(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := QuickBoard.Run(t.Context(), Options{Relay: self, Progress: io.Discard}, &out); err != nil {
		t.Fatal(err)
	}
	for pattern, want := range map[string]int{`[0-9.]+ cores`: 5, `of [1-9]\d* questions`: 4, `ended ones \| [1-9]`: 3, `bytes \| 0\.\d+x`: 1} {
		if got := len(regexp.MustCompile(pattern).FindAllString(out.String(), -1)); got != want {
			t.Errorf("%s occurs %d times, want %d, in\n%s", pattern, got, want, &out)
		}
	}
	if err := (Board{}).Run(t.Context(), Options{}, nil); !errors.Is(err, ErrOptions) {
		t.Errorf("without viewers: %v", err)
	}
}

func TestWitnessNoticesWrongRows(t *testing.T) {
	var w witness
	for _, text := range []string{`{"type":"snapshot"}`, `{"type":"snapshot.end"}`, `{"type":"row","session":"a","state":"idle"}`} {
		w.frames.Write(wsframe.AppendText(nil, []byte(text)))
	}
	f := func(right bool, list ...sessions.Session) {
		t.Helper()
		if _, err := w.check(sessions.List{Sessions: list}); (err == nil) != right {
			t.Errorf("%+v: %v", list, err)
		}
	}
	a := sessions.Session{Name: "a", State: "idle"}
	f(true, a)
	f(true, a, sessions.Session{Name: "b", State: "ended"})
	f(false, a, sessions.Session{Name: "b", State: "active"})
	f(false, sessions.Session{Name: "a", State: "ended"})
	f(false)
}
