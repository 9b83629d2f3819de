package fleet

import (
	"fmt"
	"strconv"
)

// planStep plans step i of a turn.
func (a *agent) planStep(s *scope, t turn, i int) {
	st := t.steps[i]
	a.add(1, func() []byte {
		s.step = strconv.Itoa(i + 1)
		s.percent = float64(100 * i / len(t.steps))
		return a.emit(s, "run.step.started", more{data: a.text(data("initial_num_steps", len(t.steps)), "name", st.name)})
	})
	if a.chance(0.13) {
		a.add(0.5, func() []byte { // a vendor-specific event without a payload
			return a.emit(s, "x.sluice-demo.run.thought", more{severity: "debug"})
		})
	}
	if st.lookup != nil {
		a.planRetrieval(s, st.lookup)
	}
	if st.errand != nil {
		a.planDelegation(s, st.errand)
	}
	if st.says != "" {
		a.add(1, func() []byte { return a.status(s, st.says, "info") })
	}
	if st.asks != nil {
		a.planInquiry(s, st.asks, st.call)
	} else {
		a.plan = append(a.plan, a.attempts(s, st.call)...)
	}
	if a.chance(0.1) {
		a.planState(s, i)
	}
	a.add(0.5, func() []byte { return a.endStep(s, "success") })
}

func (a *agent) endStep(s *scope, status string) []byte {
	b := a.emit(s, "run.step.finished", more{data: data("status", status)})
	s.step = ""
	s.done++
	return b
}

func (a *agent) status(s *scope, says, severity string) []byte {
	d := data("phase", "work").with("percent", s.percent)
	return a.emit(s, "progress.status", more{severity: severity, data: a.text(d, "message", says)})
}

// attempts returns the events of a call, which may time out once before it has
// the outcome that the story gives it.
func (a *agent) attempts(s *scope, c call) []task {
	if c.blocked {
		return []task{{wait: 1, do: func() []byte { return a.denied(s, c.tool, "policy") }}}
	}
	var tasks []task
	if c.tool.flaky && a.chance(0.12) {
		tasks = a.call(s, call{tool: c.tool, value: c.value, fault: &timedOut})
	}
	return append(tasks, a.call(s, c)...)
}

// call returns the events of one attempt.
func (a *agent) call(s *scope, c call) []task {
	t := c.tool
	id := a.callID()
	cause := ""
	began := a.now
	tasks := []task{{wait: 0.8, do: func() []byte {
		began = a.now
		d := data("tool", payload{"name": t.name, "call_id": id}).with("args_digest", a.digest())
		args := payload{t.arg: c.value}
		a.text(d, "args_redacted", args)
		b := a.emit(s, "tool.requested", more{subject: t.name, trace: true, cause: s.runID, data: a.whole(d, "args", args)})
		cause = s.last
		return b
	}}}
	took := 0.3 + 1.5*a.rng.Float64()
	if t.long && a.chance(0.4) {
		for _, says := range []string{" is running", " is slow", " is nearly done"} {
			tasks = append(tasks, task{wait: 3 + 3*a.rng.Float64(), do: func() []byte {
				return a.status(s, t.name+says, "debug")
			}})
		}
	}
	return append(tasks, task{wait: took, do: func() []byte {
		d := data("tool", payload{"name": t.name, "call_id": id}).with("duration_ms", a.millis(began))
		m := more{subject: t.name, trace: true, cause: cause, data: d}
		if c.fault != nil {
			m.severity = "error"
			d.with("error", a.fault(*c.fault))
			return a.emit(s, "tool.failed", m)
		}
		d.with("status", "success")
		a.text(d, "result_redacted", c.result)
		a.whole(d, "result", payload{"text": c.result})
		m.data = a.usage(s, d)
		return a.emit(s, "tool.completed", m)
	}})
}

func (a *agent) denied(s *scope, t tool, by string) []byte {
	d := data("tool", payload{"name": t.name, "call_id": a.callID()}).with("by", by)
	return a.emit(s, "tool.denied", more{
		subject: t.name, severity: "warning", trace: true, data: d.with("rule", "deny "+t.name),
	})
}

func (a *agent) planRetrieval(s *scope, l *lookup) {
	cause, began := "", a.now
	a.add(1, func() []byte {
		began = a.now
		d := data("query_digest", a.digest()).with("corpus", "notes").with("top_k", 3)
		b := a.emit(s, "resource.retrieval.requested", more{trace: true, data: a.text(d, "query", l.query)})
		cause = s.last
		return b
	})
	a.add(0.4, func() []byte {
		note := data("id", fmt.Sprint("note-", a.rng.IntN(400))).with("score", 0.9)
		documents := []payload{a.text(note, "content_redacted", l.note)}
		d := data("documents", documents).with("count", len(documents)).with("corpus", "notes")
		return a.emit(s, "resource.retrieval.returned", more{
			trace: true, cause: cause, data: d.with("duration_ms", a.millis(began)),
		})
	})
}

// planState reports that one more step is done.
func (a *agent) planState(s *scope, done int) {
	a.add(0.5, func() []byte {
		d := data("key", "plan").with("rev", 1)
		return a.emit(s, "state.snapshot", more{data: a.text(d, "state", payload{"done": done, "phase": "work"})})
	})
	a.add(1, func() []byte {
		d := data("key", "plan").with("rev", 2)
		delta := []payload{{"op": "replace", "path": "/done", "value": done + 1}}
		return a.emit(s, "state.delta", more{data: a.text(d, "delta", delta)})
	})
}

// planDelegation hands work to a sub-agent, which has a session of its own.
func (a *agent) planDelegation(s *scope, e *errand) {
	child := a.newScope()
	role := e.role
	cause, began := "", a.now
	who := func(d payload) payload {
		return d.with("child", payload{"session": child.name, "agent": a.name}).with("agent_type", role)
	}
	a.add(1, func() []byte {
		began = a.now
		b := a.emit(s, "delegation.subagent.started", more{trace: true, data: who(data("role", role))})
		cause = s.last
		return b
	})
	a.add(0.4, func() []byte {
		return a.startSession(child, e.prompt, cause, payload{"session": s.name, "run": s.run, "agent": a.name})
	})
	a.add(0.4, func() []byte { return a.startRun(child, "agent", e.prompt, child.last) })
	a.plan = append(a.plan, a.attempts(child, e.call)...)
	a.add(1, func() []byte {
		return a.endRun(child, "run.finished", "", child.runID, a.runUsage(child, a.text(payload{}, "summary", e.reply)))
	})
	a.add(0.3, func() []byte { return a.endSession(child, "normal", child.last) })
	a.add(0.3, func() []byte {
		d := who(data("status", "ok")).with("duration_ms", a.millis(began))
		return a.emit(s, "delegation.subagent.stopped", more{trace: true, cause: cause, data: d})
	})
}
