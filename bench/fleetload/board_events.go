package fleetload

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
)

// boardDrain is how long after a script's end its deliveries may arrive.
const boardDrain = 8 * time.Second

// demoPlayer plays one demo for each team, in turns. Unlike events, it keeps each
// agent's events in their order, since that decides how often a row changes and
// how long a question stays in it. It belongs to one goroutine.
type demoPlayer struct {
	board Board
	teams []*fleet.Fleet
	asked map[string]json.RawMessage // a question's new id, by its agent and old id; nil if it is left out

	next, questions int // so far
}

// scripts are played to every audience. The player sets their Start.
type scripts struct{ warmUp, measured load.Script }

func (b Board) scripts() (all scripts, err error) {
	s := &demoPlayer{board: b, asked: map[string]json.RawMessage{}}
	for team := range b.Teams {
		demo, err := fleet.New(fleet.Config{
			Seed: uint64(team + 1), Agents: b.TeamSize, Rate: b.Rate / float64(b.Teams), Start: time.Now(),
		})
		if err != nil {
			return all, err
		}
		s.teams = append(s.teams, demo)
	}
	all.warmUp, err = s.script(b.WarmUp)
	if err == nil {
		all.measured, err = s.script(b.Length)
	}
	return all, err
}

// script returns the next events.
func (s *demoPlayer) script(length time.Duration) (load.Script, error) {
	first, count := s.next, int(s.board.Rate*length.Seconds())
	texts, cues := make([][]byte, 0, count), make([]load.Cue, 0, count)
	for len(texts) < count {
		text, cue, err := s.draw()
		if err != nil {
			return load.Script{}, fmt.Errorf("an event of the demo: %w", err)
		}
		if text != nil {
			texts = append(texts, text)
			cues = append(cues, cue)
			s.next++
		}
	}
	return load.Script{
		First: first, Events: cues, Rate: s.board.Rate, Drain: boardDrain,
		Encode: func(dst []byte, number int) []byte { return load.AppendMessage(dst, texts[number-first]) },
	}, nil
}

// draw returns the next event, with a marker in its id, its user, and its team as its project.
// The text is nil for an event that belongs to no session, or to a question beyond
// Board.QuestionEvery.
func (s *demoPlayer) draw() (text []byte, cue load.Cue, err error) {
	team := s.next % len(s.teams)
	event, _ := s.teams[team].Next()
	var members map[string]json.RawMessage
	if err := json.Unmarshal(event.Text, &members); err != nil || members["session"] == nil {
		return nil, cue, err
	}
	cue.Source = int32(team*s.board.TeamSize + event.Agent)
	id := fmt.Appendf(nil, `"bench-%010d-%09d"`, load.Mark(s.next), s.next) // as long as the demo's
	if string(members["type"]) == `"attention.requested"` {
		key := fmt.Sprintf("%d%s", cue.Source, members["id"])
		s.asked[key] = nil
		if s.questions > s.next/s.board.QuestionEvery {
			return nil, cue, nil
		}
		cue.Category = categoryQuestion
		s.asked[key] = id
		s.questions++
	} else if question, ok := s.asked[fmt.Sprintf("%d%s", cue.Source, members["subject"])]; ok && question == nil {
		return nil, cue, nil
	} else if ok {
		members["subject"] = question
	}
	members[aep.AttrProject] = fmt.Appendf(nil, "%q", name('t', team))
	members[userAttribute] = fmt.Appendf(nil, "%q", name('u', int(cue.Source)))
	delete(members, "aep")
	delete(members, "id")
	rest, err := json.Marshal(members)
	if err != nil {
		return nil, cue, err
	}
	return fmt.Appendf(nil, `{"aep":"0.1","id":%s,%s`, id, rest[1:]), cue, nil
}

// userAttribute names an event's user. Each agent has its own.
const userAttribute = "user"

// userTokens writes an access file, and returns for each user a token that shows her events.
func userTokens(access string, users int) (tokens []string, _ error) {
	var app issuer
	if err := app.writeAccess(access); err != nil {
		return nil, err
	}
	for i := range users {
		user := name('u', i)
		token, err := app.sign(user, "observe", fmt.Sprintf("{%q:%q}", userAttribute, user))
		if err != nil {
			return nil, err
		}
		tokens = append(tokens, token)
	}
	return tokens, nil
}
