package fleetload

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
)

// The kinds of events.
const (
	categoryRoutine = iota
	categoryQuestion
	categoryError // severity error or above
)

const (
	questionEvery = 200
	errorEvery    = 50

	// sampleEvents is how many of the demo's events serve as patterns.
	sampleEvents = 2000

	// minHeadBytes is at most the length of what appendText puts before a pattern.
	minHeadBytes = 120
)

// events makes a fleet's events from those of the demo, or the text of streams.
// It belongs to one goroutine.
type events struct {
	shape    Shape
	patterns [load.Categories][][]byte // the members that follow the head, and the brace
	seq      []int64                   // the next of each session
	askEvery int                       // as in offer, for the step that is being played
}

func newEvents(s Shape) (*events, error) {
	demo, err := fleet.New(fleet.Config{Seed: 1, Agents: 20, Rate: 200, Start: time.Now()})
	if err != nil {
		return nil, err
	}
	e := &events{shape: s, seq: make([]int64, s.Agents)}
	for range sampleEvents {
		event, _ := demo.Next()
		if bytes.Contains(event.Text, []byte(`"type":"agent.`)) {
			continue // these belong to no session
		}
		pattern, category, err := patternOf(event.Text)
		if err != nil {
			return nil, fmt.Errorf("an event of the demo: %w", err)
		}
		e.patterns[category] = append(e.patterns[category], pattern)
	}
	if s.Streams {
		e.patterns[categoryRoutine] = textPatterns(s)
	}
	return e, nil
}

// patternOf returns an event without the members that say whose it is.
func patternOf(text []byte) (pattern []byte, category uint8, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	if _, err := d.Token(); err != nil {
		return nil, 0, err
	}
	for d.More() {
		var value json.RawMessage
		name, err := d.Token()
		if err == nil {
			err = d.Decode(&value)
		}
		if err != nil {
			return nil, 0, err
		}
		switch name {
		case "aep", "id", "source", "agent", "session", "demofleet", "sluiceproject", "sluiceperson", "epoch", "seq":
			continue
		}
		switch v := string(value); {
		case name == "type" && v == `"attention.requested"`:
			category = categoryQuestion
		case name == "severity" && category == categoryRoutine && (v == `"error"` || v == `"critical"`):
			category = categoryError
		}
		pattern = fmt.Appendf(pattern, ",%q:%s", name, value)
	}
	return append(pattern, '}'), category, nil
}

// draw returns the event with a number: the same in every process.
func (e *events) draw(number int) (cue load.Cue, pattern []byte, random uint64) {
	cue, choice, random := e.shape.cue(number, e.askEvery)
	patterns := e.patterns[cue.Category]
	pattern = patterns[choice%uint64(len(patterns))]
	cue.MinBytes = uint16(minHeadBytes + len(pattern))
	return cue, pattern, random
}

// cue returns an event's agent and kind, and random numbers for its pattern and id.
// askEvery is as in offer.
func (s Shape) cue(number, askEvery int) (cue load.Cue, pattern, id uint64) {
	switch {
	case s.Streams: // all are routine
	case number%questionEvery == questionEvery/2:
		cue.Category = categoryQuestion
	case number%errorEvery == errorEvery/2:
		cue.Category = categoryError
	}
	var r rand.PCG
	r.Seed(uint64(number), uint64(load.Mark(number)))
	pattern = r.Uint64()
	agent := r.Uint64()
	cue.Source = int32(agent % uint64(s.Agents))
	if askEvery > 0 {
		cue = s.quietCue(number, askEvery, cue.Category, agent)
	}
	return cue, pattern, r.Uint64()
}

// appendText appends an agent's next event. Its id is as long as the demo's.
func (e *events) appendText(dst []byte, number, agent int, pattern []byte, random uint64) []byte {
	dst = appendPadded(append(dst, `{"aep":"0.1","id":"bench-`...), uint64(load.Mark(number)), 10)
	dst = appendPadded(append(dst, '-'), random, 9)
	dst = appendName(append(dst, `","source":"aep://demo-host/agent/`...), 'a', agent)
	dst = appendName(append(dst, `","agent":"`...), 'a', agent)
	dst = appendName(append(dst, `","session":"`...), 's', agent)
	dst = appendName(append(dst, `","team":"`...), 't', agent/e.shape.teamSize())
	dst = strconv.AppendInt(append(dst, `","epoch":0,"seq":`...), e.seq[agent], 10)
	e.seq[agent]++
	return append(dst, pattern...)
}

// appendName appends the name of an agent ('a'), a session ('s') or a team ('t').
func appendName(dst []byte, kind byte, i int) []byte {
	return appendPadded(append(dst, kind), uint64(i), 7)
}

func name(kind byte, i int) string { return string(appendName(nil, kind, i)) }

// appendPadded appends the last digits of v, at most ten.
func appendPadded(dst []byte, v uint64, digits int) []byte {
	dst = append(dst, "0000000000"[:digits]...)
	for i := range digits {
		dst[len(dst)-1-i] += byte(v % 10)
		v /= 10
	}
	return dst
}
