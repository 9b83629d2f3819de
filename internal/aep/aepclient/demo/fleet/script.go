package fleet

import (
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// planSession begins a session.
func (a *agent) planSession() {
	s := a.newScope()
	s.story = &a.profile.stories[a.told%len(a.profile.stories)]
	s.turns = s.story.turns
	a.told++
	a.main = s
	a.add(2, func() []byte { return a.startSession(s, s.story.title, "", nil) })
}

func (a *agent) startSession(s *scope, label, cause string, parent payload) []byte {
	s.open, s.began = true, a.now
	d := data("client", payload{"name": "sluice-demo", "version": "1"}).with("gen_ai.request.model", a.fleet.prefix+a.profile.model)
	if parent != nil {
		d.with("parent", parent)
	}
	a.text(d, "cwd", "/home/"+a.person+"/"+a.project.name)
	return a.emit(s, "session.started", more{cause: cause, data: a.text(d, "label", label)})
}

func (a *agent) endSession(s *scope, reason, cause string) []byte {
	s.open = false
	d := data("reason", reason).with("duration_ms", a.millis(s.began)).with("runs", s.runs)
	return a.emit(s, "session.ended", more{cause: cause, data: d})
}

// planRun plans the story's next turn, or the rest of one that a crash cut short.
func (a *agent) planRun() {
	s := a.main
	t := s.turns[0]
	trigger := "user"
	prompt := t.prompt
	if s.resume {
		trigger = "resume"
		s.resume = false
	} else if a.chance(0.5) {
		a.add(2, func() []byte {
			return a.emit(s, "message.user.submitted", more{data: a.text(payload{}, "text", t.prompt)})
		})
		prompt = "" // the board would show it twice
	}
	a.add(1, func() []byte { return a.startRun(s, trigger, prompt, "") })
	if s.runs == 0 && a.level >= levelRedacted {
		a.add(0.1, func() []byte { return a.emit(s, aep.TypeTitled, more{data: a.text(payload{}, "title", s.story.title)}) })
	}
	tasks := a.chance(0.6)
	for i := s.done; tasks && i < len(t.steps); i++ {
		a.add(0.2, func() []byte { return a.emit(s, "progress.task.planned", more{data: a.todo(t, i)}) })
	}
	for i := s.done; i < len(t.steps); i++ {
		a.planStep(s, t, i)
		if tasks {
			a.add(0.3, func() []byte {
				return a.emit(s, "progress.task.completed", more{data: a.todo(t, i).with("status", "completed")})
			})
		}
		switch p := a.rng.Float64(); {
		case p < 0.02:
			a.planRestart(s)
			return
		case p < 0.06:
			a.planFailure(s)
			return
		}
	}
	if t.artifact != "" {
		a.planArtifact(s, t.artifact)
	}
	a.planReply(s, t.reply, s.turns[1:])
}

func (a *agent) todo(t turn, i int) payload {
	return data("task", a.text(data("id", fmt.Sprint("t", i+1)), "title", t.steps[i].name))
}

func (a *agent) startRun(s *scope, trigger, prompt, cause string) []byte {
	s.runs++
	s.run, s.runBegan = fmt.Sprint("r", s.runs), a.now
	s.trace = a.digest()
	s.input = 0
	s.output = 0
	d := data("trigger", trigger)
	if prompt != "" {
		d = a.text(d, "prompt", prompt)
	}
	b := a.emit(s, "run.started", more{cause: cause, trace: true, data: d})
	s.runID = s.last
	return b
}

// endRun returns the event that ends the open run.
func (a *agent) endRun(s *scope, typ, severity, cause string, d payload) []byte {
	s.step = ""
	b := a.emit(s, typ, more{
		cause: cause, severity: severity, trace: true, data: d.with("duration_ms", a.millis(s.runBegan)),
	})
	s.run, s.trace = "", ""
	return b
}

func (a *agent) cancelRun(s *scope, by, reason, cause string) []byte {
	return a.endRun(s, "run.cancelled", "notice", cause, a.text(data("by", by), "reason", reason))
}

func (a *agent) failRun(s *scope, reason string, f fault) []byte {
	return a.endRun(s, "run.failed", "error", s.last, data("reason", reason).with("error", a.fault(f)))
}

func (a *agent) planArtifact(s *scope, name string) {
	a.add(1, func() []byte {
		artifact := data("id", fmt.Sprint("a", s.seq)).with("mime", "text/markdown").with("bytes", 400+a.rng.IntN(4000))
		a.text(artifact, "name", name)
		return a.emit(s, "progress.artifact.produced", more{data: data("artifact", a.text(artifact, "uri", "file:///tmp/"+name))})
	})
}

// planReply finishes the run. The story goes on with the turns in rest.
func (a *agent) planReply(s *scope, reply string, rest []turn) {
	words := func() string { return strings.ReplaceAll(reply, answerMark, s.answer) }
	if a.chance(0.6) {
		a.add(1, func() []byte {
			return a.emit(s, "message.agent.replied", more{data: a.text(payload{}, "text", words())})
		})
	}
	a.add(1, func() []byte {
		s.turns = rest
		s.done = 0
		return a.endRun(s, "run.finished", "", s.runID, a.runUsage(s, a.text(payload{}, "summary", words())))
	})
	if a.chance(0.25) {
		rating, label := 1, "thumbs_up"
		if a.chance(0.3) {
			rating, label = -1, "thumbs_down"
		}
		a.add(4, func() []byte {
			d := data("rating", rating).with("label", label).with("source", "human")
			return a.emit(s, "assessment.feedback.received", more{cause: s.last, data: a.text(d, "comment", "from the demonstration")})
		})
	}
}

// planFailure fails the run, which ends the story.
func (a *agent) planFailure(s *scope) {
	a.add(0.5, func() []byte {
		d := data("error", a.fault(overloaded)).with("code", overloaded.kind).with("fatal", true)
		return a.emit(s, "error.raised", more{severity: "critical", data: d})
	})
	a.add(0.5, func() []byte {
		s.turns = nil
		return a.failRun(s, "error", overloaded)
	})
}

// planRestart crashes the agent in the middle of a run. The new process knows
// its session but not its last seq, so it must begin a new epoch.
func (a *agent) planRestart(s *scope) {
	a.add(6, func() []byte {
		a.fresh = true
		a.fleet.restarts++
		return a.presence("online")
	})
	a.add(0.5, func() []byte {
		s.epoch++
		s.seq = 0
		s.step = ""
		s.resume = true
		return a.failRun(s, "agent_restarted", crashed)
	})
}

// planEnd ends the session and has the agent rest.
func (a *agent) planEnd() {
	s := a.main
	if a.chance(0.3) {
		a.add(1, func() []byte {
			tokens := 60_000 + a.rng.IntN(60_000)
			d := data("trigger", "auto").with("strategy", "truncate-middle").with("estimated_token_count", tokens)
			return a.emit(s, "session.compacted", more{data: d.with("forgotten", 1+a.rng.IntN(20))})
		})
	}
	a.add(2, func() []byte { return a.endSession(s, "normal", "") })
	a.add(1, func() []byte {
		return a.emitAgent("agent.idle", more{data: data("since_ms", a.millis(s.began)).with("reason", "awaiting_input")})
	})
	if a.chance(0.3) {
		a.add(2, func() []byte {
			d := a.text(data("status", "degraded"), "detail", "tools answer slowly")
			return a.emitAgent("agent.health", more{severity: "warning", data: d})
		})
	}
	a.add(3, a.heartbeat)
}

func (a *agent) heartbeat() []byte {
	a.ticks++
	d := data("tick", a.ticks).with("interval_ms", 30_000)
	return a.emitAgent("agent.heartbeat", more{severity: "debug", data: d})
}

func (a *agent) presence(state string) []byte {
	return a.emitAgent("agent.presence", more{severity: "debug", data: data("state", state)})
}
