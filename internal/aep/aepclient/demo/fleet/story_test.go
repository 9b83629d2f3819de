package fleet

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// lines returns a story's texts in the order in which they may appear.
func (s *story) lines() (all []string) {
	ofCall := func(c call) {
		all = append(all, c.value, c.result)
		if c.fault != nil {
			all = append(all, c.fault.message)
		}
	}
	for _, t := range s.turns {
		all = append(all, t.prompt)
		for _, st := range t.steps {
			all = append(all, st.name)
			if st.lookup != nil {
				all = append(all, st.lookup.query)
			}
			all = append(all, st.says)
			if st.asks != nil {
				all = append(all, st.asks.prompt.Before+st.asks.prompt.Command, st.asks.ifRefused)
			}
			ofCall(st.call)
		}
		all = append(all, t.reply)
	}
	return all
}

// line returns what an event adds to its session's story, or "".
func (e seen) line() string {
	var text any
	switch e.Type {
	case "run.started":
		if e.Data["trigger"] == "user" {
			text = e.Data["prompt"]
		}
	case "run.step.started":
		text = e.Data["name"]
	case "resource.retrieval.requested":
		text = e.Data["query"]
	case "progress.status":
		if e.Severity == "info" && e.Data["message"] != notAsked {
			text = e.Data["message"]
		}
	case "attention.requested":
		prompt := aep.ReadPrompt(e.Data)
		text = prompt.Before + prompt.Command
	case "tool.requested":
		for _, value := range e.Data["args_redacted"].(map[string]any) {
			text = value
		}
	case "tool.completed":
		text = e.Data["result_redacted"]
	case "tool.failed":
		if message := e.Data["error"].(map[string]any)["message"]; message != timedOut.message {
			text = message
		}
	case "message.agent.replied":
		text = e.Data["text"]
	case "run.finished":
		text = e.Data["summary"]
	}
	line, _ := text.(string)
	return line
}

// FLEET-7.
func TestEachSessionTellsOneStory(t *testing.T) {
	stories := map[any]*story{}
	for _, p := range profiles {
		for i := range p.stories {
			stories[p.stories[i].title] = &p.stories[i]
		}
	}
	f := newTestFleet(t, Config{Seed: 1, Agents: 5, Rate: 20}) // all five capture text
	ahead := map[string][]string{}
	refused := map[string]bool{}
	told := map[any]bool{}
	for range 8000 {
		e := parse(t, next(t, f).Text)
		if e.Type == "session.started" && e.Data["parent"] == nil {
			ahead[e.Session] = stories[e.Data["label"]].lines()
			told[e.Data["label"]] = true
		}
		if refused[e.Session] && (e.Type == "tool.requested" || e.Type == "run.started") {
			t.Fatalf("work after a refusal: %s", e.text)
		}
		if e.Type == "tool.denied" && e.Data["by"] != "policy" {
			refused[e.Session] = true
		}
		lines, isMain := ahead[e.Session]
		line := e.line()
		if !isMain || line == "" {
			continue
		}
		i := slices.IndexFunc(lines, func(want string) bool {
			before, after, hasAnswer := strings.Cut(want, answerMark)
			if !hasAnswer {
				return line == want
			}
			return len(line) > len(before+after) && strings.HasPrefix(line, before) && strings.HasSuffix(line, after)
		})
		if i < 0 || strings.Contains(line, answerMark) {
			t.Fatalf("%q is not among %q", line, lines)
		}
		ahead[e.Session] = lines[i:]
	}
	if len(told) != len(stories) || len(refused) == 0 {
		t.Errorf("%d of %d stories told, %d refusals", len(told), len(stories), len(refused))
	}
}

// FLEET-7: the command that a person allows is the one that runs.
func TestPermissionShowsItsCall(t *testing.T) {
	for _, p := range profiles {
		for _, s := range p.stories {
			for _, turn := range s.turns {
				for _, st := range turn.steps {
					if st.asks == nil || st.asks.kind != "permission" {
						continue
					}
					shown := st.asks.prompt
					fits := shown.Command == st.call.value ||
						shown.Incomplete && strings.HasPrefix(st.call.value, strings.TrimSuffix(shown.Command, " …")) ||
						shown.Format == aep.FormatMarkdown && strings.HasPrefix(shown.Command, "# "+st.call.value)
					if !fits || st.asks.subject != st.call.tool.name || st.asks.ifRefused == "" {
						t.Errorf("%s: asks %+v, calls %+v", s.title, st.asks, st.call)
					}
				}
			}
		}
	}
}

func TestReplyUsesTheAnswer(t *testing.T) {
	f := func(story int, answer, want string) {
		t.Helper()
		r := newCommandRig(t, 1)
		r.f.agents[0].profile = &profile{stories: researcherStories[story : story+1]}
		for range 10 { // a run may fail by chance
			q := r.question("input")
			r.send(typeRespond, fmt.Sprint("c", len(r.log)), q.Session, q.ID, `{"answer":`+answer+`}`)
			e := r.until(func(e seen) bool { return e.Type == "run.finished" || e.Type == "run.failed" })
			if summary, _ := e.Data["summary"].(string); strings.Contains(summary, want) {
				return
			}
		}
		t.Errorf("no reply repeats %s", answer)
	}
	f(0, `{"option":"us"}`, "North America")
	f(2, `{"text":"Shorter now"}`, "“Shorter now”")
}

func TestARunDoesNotRepeatItsSubmittedPrompt(t *testing.T) {
	f := newTestFleet(t, Config{Seed: 1, Agents: 6, Rate: 50})
	submitted := map[string]any{} // by session
	for range 2000 {
		var e struct {
			Type, Session string
			Data          map[string]any
		}
		if err := json.Unmarshal(next(t, f).Text, &e); err != nil {
			t.Fatal(err)
		}
		prompt := e.Data["prompt"]
		switch {
		case e.Type == "message.user.submitted":
			submitted[e.Session] = e.Data["text"]
		case e.Data["trigger"] == "user" && prompt != nil && prompt == submitted[e.Session]:
			t.Fatalf("%s has the prompt %q twice", e.Session, prompt)
		}
	}
	if len(submitted) == 0 {
		t.Error("no prompt was submitted")
	}
}
