package guestload

import (
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/bench/load"
)

// The kinds of events.
const (
	categoryRoutine = iota
	categoryQuestion
)

const (
	// The steady flow has two routine events of each agent.
	flowRate   = 1000
	flowEvents = 2 * agents
)

func token(fleet int) string { return fmt.Sprintf("a-token-for-this-guest-only-%02d", fleet) }

// accessFile grants each fleet its token.
func accessFile() (text []byte) {
	for fleet := range fleets {
		text = fmt.Appendf(text, "[[grant]]\nname = \"g%d\"\nfleet = \"f%[1]d\"\nmay = [\"observe\", \"publish\"]\ntoken = %q\n\n", fleet, token(fleet))
	}
	return text
}

// cast makes the members and events of all fleets. Agent i belongs to the fleet
// i/agentsPerFleet. Once the members exist, only the agents' crowd uses it.
type cast struct {
	upgrades [fleets][]byte
	seq      [agents]int // the next of each session
}

func newCast() *cast {
	c := new(cast)
	for fleet := range fleets {
		c.upgrades[fleet] = load.Upgrade("/socket", token(fleet))
	}
	return c
}

func (c *cast) agent(i int) load.Member {
	return load.Member{
		Request:   c.upgrades[i/agentsPerFleet],
		After:     load.Messages(`{"type":"hello","versions":["0.1"],"role":"emitter"}`),
		Ready:     `"hello"`,
		From:      int32(i),
		Publishes: true,
	}
}

// consumer returns the i-th consumer. Of a hundred in a fleet, 50 follow an agent,
// 25 a silent session of their own, 24 the questions and one everything.
func (c *cast) consumer(i int) load.Member {
	fleet, place := i%fleets, i/fleets%100
	first := int32(fleet * agentsPerFleet)
	m := load.Member{
		Request:    c.upgrades[fleet],
		Ready:      `"subscribed"`,
		From:       first,
		To:         first + agentsPerFleet,
		Categories: 1<<categoryRoutine | 1<<categoryQuestion,
	}
	var filter string
	switch {
	case place < agentsPerFleet:
		m.From = first + int32(place)
		m.To = m.From + 1
		filter = fmt.Sprintf(`"session":"s%04d"`, m.From)
	case place < 75:
		m.Categories = 1 << (load.Categories - 1) // no event has this category, so any delivery is a fault
		m.To = first + 1
		filter = fmt.Sprintf(`"session":"silent%d"`, i)
	case place < 99:
		m.Categories = 1 << categoryQuestion
		filter = `"type":"attention.requested"`
	}
	m.After = load.Messages(`{"type":"hello","versions":["0.1"],"role":"consumer"}`)
	m.After = load.AppendMessage(m.After, `{"type":"subscribe","id":"a","filter":{`+filter+`}}`)
	return m
}

// flow returns routine events, which go round the fleets.
func flow() []load.Cue {
	cues := make([]load.Cue, flowEvents)
	for i := range cues {
		cues[i].Source = int32(i%fleets*agentsPerFleet + i/fleets%agentsPerFleet)
	}
	return cues
}

// questions returns one question in each fleet.
func questions() []load.Cue {
	cues := make([]load.Cue, fleets)
	for i := range cues {
		cues[i] = load.Cue{Source: int32(i * agentsPerFleet), Category: categoryQuestion}
	}
	return cues
}

// appendEvent appends the message that publishes an event of about 500 bytes.
func (c *cast) appendEvent(dst []byte, number int, cue load.Cue) []byte {
	filler := strings.Repeat("x", 300)
	rest := `"type":"tool.requested","data":{"tool":"shell","input":"` + filler + `"}`
	if cue.Category == categoryQuestion {
		rest = `"type":"attention.requested","severity":"notice","data":{"kind":"input","prompt":"` + filler + `"}`
	}
	text := fmt.Sprintf(`{"aep":"0.1","id":"bench-%010d","time":"2026-01-01T00:00:00Z","source":"aep://guest/agent","agent":"a","session":"s%04d","seq":%d,%s}`,
		load.Mark(number), cue.Source, c.seq[cue.Source], rest)
	c.seq[cue.Source]++
	return load.AppendMessage(dst, text)
}
