package scenario

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/wsframe"
)

// The report would silently lack a load without a table, or a goal that nobody measures.
func TestTheLayoutFitsTheSuite(t *testing.T) {
	var measured []results.Key
	for _, s := range Suite() {
		if s.Rounds < 1 || len(s.Targets) == 0 {
			t.Errorf("%s: %d rounds, targets %v", s.Name, s.Rounds, s.Targets)
		}
		for _, l := range s.Loads {
			groups := slices.DeleteFunc(slices.Clone(suiteGroups), func(g suiteGroup) bool { return !g.has(l.Name) })
			if l.Name != "" && len(groups) != 1 {
				t.Errorf("%s is in %d groups", l.Name, len(groups))
			}
			for _, target := range s.Targets {
				measured = append(measured, results.Key{Load: l.Name, Server: target})
			}
		}
	}
	for _, goal := range suiteGoals() {
		for _, k := range append(goal.Against, goal.Of) {
			if !slices.Contains(measured, k) {
				t.Errorf("%s: nothing measures %v", goal.Title, k)
			}
		}
	}
}

func TestEventTexts(t *testing.T) {
	for _, size := range []int{small, usual, large} {
		s, err := newTemplate(size, 10)
		if err != nil {
			t.Fatal(err)
		}
		for _, event := range []int{0, 9, 10, 12345, 8_999_999} {
			text := s.appendText(nil, event)
			if len(text) != size {
				t.Errorf("event %d has %d bytes, not %d", event, len(text), size)
			}
			var got struct {
				ID, Session, Severity string
				Seq                   int
			}
			if err := json.Unmarshal(text, &got); err != nil {
				t.Fatalf("event %d: %v", event, err)
			}
			if got.ID != fmt.Sprintf("bench-%010d", event) || got.Session != fmt.Sprintf("s%05d", event%10) ||
				got.Seq != firstSeq+event/10 {
				t.Errorf("event %d is %+v", event, got)
			}
		}
	}
	for _, bad := range [][2]int{{10, 1}, {usual, 0}, {usual, 100_000}} {
		if _, err := newTemplate(bad[0], bad[1]); err == nil {
			t.Errorf("a template of %d bytes and %d sessions", bad[0], bad[1])
		}
	}
}

// The relay takes the events as they are, or nothing would be measured.
func TestEventsAreAdmitted(t *testing.T) {
	s, err := newTemplate(small, 1)
	if err != nil {
		t.Fatal(err)
	}
	var scan aep.Scanner
	if err := scan.Scan(s.appendText(nil, 7)); err != nil {
		t.Fatal(err)
	}
	if _, err := scan.Event(); err != nil {
		t.Error(err)
	}
}

func TestMessageFrames(t *testing.T) {
	for _, size := range []int{small, usual, large, 70_000} {
		s, err := newTemplate(size, 1)
		if err != nil {
			t.Fatal(err)
		}
		r := wsframe.Reader{Limit: 1 << 20}
		frame := s.appendMessage(nil, 3)
		n, msg, err := r.Feed(frame, &wsframe.Scratch{})
		if err != nil || n != len(frame) || msg.Op != wsframe.OpText || !bytes.Equal(msg.Payload, s.appendText(nil, 3)) {
			t.Errorf("%d bytes: read %d of %d, %v %d bytes, %v", size, n, len(frame), msg.Op, len(msg.Payload), err)
		}
	}
}

func TestRequests(t *testing.T) {
	s, err := newTemplate(small, 1)
	if err != nil {
		t.Fatal(err)
	}
	request := s.appendRequest(nil, 5, 3)
	head, body, found := bytes.Cut(request, []byte("\r\n\r\n"))
	if !found || !bytes.Contains(head, fmt.Appendf(nil, "Content-Length: %d", len(body))) {
		t.Errorf("a body of %d bytes behind\n%s", len(body), head)
	}
	lines := bytes.Split(bytes.TrimSuffix(body, []byte("\n")), []byte("\n"))
	for i, line := range lines {
		if want := s.appendText(nil, 5+i); !bytes.Equal(line, want) {
			t.Errorf("line %d is %s", i, line)
		}
	}
	if len(lines) != 3 {
		t.Errorf("%d lines", len(lines))
	}
}

func TestSelection(t *testing.T) {
	suite := []Scenario{
		{Name: "a", Targets: []string{sluice, floor, floorCat}, Rounds: 2, Quick: true},
		{Name: "ab", Targets: []string{sluice}, Rounds: 1, Loads: []Load{{Events: 9, Warmup: 1}}},
	}
	f := func(selection Selection, o runner.Options, want ...string) {
		t.Helper()
		b, err := benchmarkOf(suite, selection, &o, new([]Result))
		var got []string
		for _, l := range b.Loads {
			for round := 1; round <= l.Rounds; round++ {
				for _, spec := range l.Servers {
					got = append(got, fmt.Sprint(l.Name, " ", spec.Name, " ", round))
				}
			}
		}
		if !slices.Equal(got, want) || errors.Is(err, runner.ErrOptions) != (len(want) == 0) {
			t.Errorf("%+v: %q, %v, want %q", selection, got, err, want)
		}
	}
	var alone, all runner.Options
	all.Rivals = os.Args[0]
	quick := all
	quick.Quick = true
	f(Selection{Only: []string{"a", "ab"}}, all, "a sluice 1", "a floor 1", "a floorcat 1", "a sluice 2", "a floor 2", "a floorcat 2", "ab sluice 1")
	f(Selection{}, alone, "a sluice 1", "a sluice 2", "ab sluice 1")
	f(Selection{}, quick, "a sluice 1", "a floor 1", "a floorcat 1")
	f(Selection{Only: []string{"?b"}}, quick, "ab sluice 1")
	f(Selection{Targets: []string{floor}}, all, "a floor 1", "a floor 2")
	f(Selection{Targets: []string{"nobody"}}, all)
	f(Selection{Only: []string{"c"}}, all)
	f(Selection{Only: []string{"["}}, all)
}
