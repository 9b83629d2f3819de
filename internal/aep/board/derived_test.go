package board_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"reflect"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/timeline"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// derivedCases is testdata/derived.json. It has what both the commands, in Go, and the
// board, in JavaScript, derive from rows and events. The relay's totals must agree
// with what they show of paired sessions.
type derivedCases struct {
	States  []derivedCase[sessions.Session, string]
	Digests []derivedCase[string, string] // of JSON text
	Pairs   []derivedCase[[]sessions.Session, usages]
	Orders  []derivedCase[[]map[string]any, order]
}

// derivedCase has Want if both sides agree. Go and Board record a known difference.
type derivedCase[In, Out any] struct {
	Name            string
	Given           In
	Want, Go, Board *Out
	// UnshownCost is what only the relay's totals have, because a row has one currency.
	UnshownCost map[string]float64 `json:"unshown_cost"`
}

// usages has the rows that are shown, by "session" or "fleet/session".
type usages map[string]sessions.Usage

// order has a timeline from top to bottom: a call's tool, or else an event's type.
type order []string

// derived has one side's result for each case.
type derived struct {
	States  []string
	Digests []string
	Pairs   []usages
	Orders  []order
}

type side int

const (
	inGo side = iota
	onBoard
)

// Covers R1245, R1246, R2650 and R4640.
func TestGoDerivesTheSharedCases(t *testing.T) {
	cases := readCases(t)
	var got derived
	for _, c := range cases.States {
		got.States = append(got.States, c.Given.ShownState())
	}
	for _, c := range cases.Digests {
		digest, err := aep.DigestOf([]byte(c.Given))
		fixture.NoError(t, err)
		got.Digests = append(got.Digests, digest)
	}
	for _, c := range cases.Pairs {
		got.Pairs = append(got.Pairs, usageOfShown(t, c.Given))
	}
	for _, c := range cases.Orders {
		got.Orders = append(got.Orders, orderOf(reportedTimeline(t, c.Given).Children))
	}
	cases.check(t, inGo, got)
}

// Covers R1245, R1246, R1750, R2650, R4623 and R4640.
func TestBoardDerivesTheSharedCases(t *testing.T) {
	var got derived
	runOnAssets(t, "derived.mjs", &got)
	readCases(t).check(t, onBoard, got)
}

func readCases(t *testing.T) (cases derivedCases) {
	text, err := os.ReadFile("testdata/derived.json")
	fixture.NoError(t, err)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	fixture.NoError(t, decoder.Decode(&cases))
	return cases
}

func (cases derivedCases) check(t *testing.T, s side, got derived) {
	checkCases(t, s, cases.States, got.States)
	checkCases(t, s, cases.Digests, got.Digests)
	checkCases(t, s, cases.Pairs, got.Pairs)
	checkCases(t, s, cases.Orders, got.Orders)
}

func checkCases[In, Out any](t *testing.T, s side, cases []derivedCase[In, Out], got []Out) {
	if len(cases) == 0 || len(got) != len(cases) {
		t.Fatalf("%d results for %d cases", len(got), len(cases))
	}
	for i, c := range cases {
		agree := c.Want != nil && c.Go == nil && c.Board == nil
		differ := c.Want == nil && c.Go != nil && c.Board != nil && !reflect.DeepEqual(c.Go, c.Board)
		var want Out
		switch {
		case agree:
			want = *c.Want
		case differ && s == inGo:
			want = *c.Go
		case differ:
			want = *c.Board
		default:
			t.Fatalf(`%s: a case needs either "want", or a "go" and a "board" that differ`, c.Name)
		}
		if !reflect.DeepEqual(got[i], want) {
			t.Errorf("%s: got %v, want %v", c.Name, got[i], want)
		}
	}
}

func usageOfShown(t *testing.T, rows []sessions.Session) usages {
	frames := []sessions.Frame{{Type: sessions.Snapshot}}
	for _, row := range rows {
		frames = append(frames, sessions.Frame{Type: sessions.Row, Session: row})
	}
	var view sessions.View
	for _, frame := range append(frames, sessions.Frame{Type: sessions.SnapshotEnd}) {
		_, err := view.Apply(frame, time.Time{})
		fixture.NoError(t, err)
	}
	shown := usages{}
	for _, row := range view.Shown() {
		shown[path.Join(row.Fleet, row.Name)] = row.Usage
	}
	return shown
}

// reportedTimeline numbers the events in the order of their arrival, as a relay does.
func reportedTimeline(t *testing.T, events []map[string]any) *timeline.Timeline {
	const session = "s.otel"
	var lines bytes.Buffer
	for i, given := range events {
		event := map[string]any{"id": fmt.Sprint("e", i), "source": "test", "agent": "a", "session": session, "seq": i}
		maps.Copy(event, given)
		fixture.NoError(t, json.NewEncoder(&lines).Encode(event))
	}
	b := timeline.New(session)
	_, err := b.Read(&lines)
	fixture.NoError(t, err)
	return b.Timeline()
}

// orderOf flattens a tree. On the board, a run's start and end are entries of their own.
func orderOf(nodes []*timeline.Node) (names order) {
	for _, n := range nodes {
		if n.Kind != timeline.KindRun {
			names = append(names, n.Name)
			continue
		}
		names = append(names, "run.started")
		names = append(names, orderOf(n.Children)...)
		if !n.End.IsZero() {
			names = append(names, "run."+string(n.Status))
		}
	}
	return names
}
