package forward

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R2807.
func TestEveryMessageStartsWithTheFleet(t *testing.T) {
	e := asks(strings.Repeat("long ", 1000))
	e.Fleet = strings.Repeat("f", 64)
	e.Agent, e.Project = strings.Repeat("a", 200), strings.Repeat("p", 200)
	texts := shown(e)
	h := http.Header{}
	formatNtfy(h, e, nil, "")
	texts["ntfy"] = h.Get("X-Title")
	for format, text := range texts {
		if !strings.HasPrefix(text, e.Fleet+": aaa") {
			t.Errorf("%s: %.200q", format, text)
		}
	}
	if n := len(texts["discord"]); n > 2000 {
		t.Errorf("Discord would refuse %d characters", n)
	}
}

// Covers R2807.
func TestAQuestionRepeatsOnlyOneOfItsFleet(t *testing.T) {
	a := announced{path: t.TempDir() + "/announced"}
	first := asks("?")
	first.Fleet = "blue"
	if err := a.add(first); err != nil {
		t.Fatal(err)
	}
	for fleet, want := range map[string]bool{"blue": true, "red": false} {
		again := parse(`"type":"attention.requested","cause":"q","data":{"respond_via":["oob"]}`)
		again.Fleet = fleet
		if got := a.repeats(again); got != want {
			t.Errorf("in %s: %t, want %t", fleet, got, want)
		}
	}
}

// Covers R2807.
func TestAQuestionFromARunWithoutFleetsNamesNone(t *testing.T) {
	bodies := make(chan string, 1)
	r := newRig(t, func(_ http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		bodies <- string(body)
	})
	relay, err := client.New("http://"+relaytest.RefusingAddr(t), "")
	if err != nil {
		t.Fatal(err)
	}
	r.Follow.Relay, r.Follow.ShowFleet = relay, true
	text := []byte(strings.TrimSuffix(question, "}") + `,"sluicefleet":"forged"}`)
	e, _ := render.Parse(text)
	if err := r.waiting.add(&e, text, time.Time{}, "", ""); err != nil {
		t.Fatal(err)
	}
	if err := r.settleFirstLocked(); err != nil {
		t.Fatal(err)
	}
	if got := <-bodies; got != question {
		t.Errorf("got %s, want %s", got, question)
	}
}

// Covers R4872.
func TestAQuestionRepeatsOnlyOneOfItsSession(t *testing.T) {
	first := asks("?")
	first.HiddenFleet = "blue"
	again := parse(`"type":"attention.requested","cause":"q","data":{"respond_via":["oob"]}`)
	again.HiddenFleet = "blue"
	old := announced{digests: []string{digest(first.Source, first.ID)}}
	a := announced{digests: []string{keyOf(first, first.ID)}}
	if !a.repeats(again) || !old.repeats(again) {
		t.Error("a repeat is not known")
	}
	otherFleet, otherSession := *again, *again
	otherFleet.HiddenFleet, otherSession.Session = "red", "other"
	if a.repeats(&otherFleet) || a.repeats(&otherSession) {
		t.Error("another's question passes for a repeat")
	}
}
