package timeline

import (
	"cmp"
	"strconv"
	"strings"
)

// run adds a run's start or end.
func (w *treeBuilder) run(i *item) {
	if i.run == "" {
		w.event(w.root, i)
		return
	}
	n := w.runs[i.run]
	if i.typ == "run.started" {
		switch {
		case n == nil || (n.begun && n.ended):
			n = w.add(w.root, KindRun, i)
			n.Name = i.run
			w.runs[i.run] = n
			delete(w.steps, i.run) // its steps start over
		case n.begun:
			w.event(n, i)
		default:
			w.begin(n, i)
		}
		if subagent := w.delegated[i.cause]; subagent != nil && i.cause != "" {
			subagent.ownRun = n
		}
		return
	}
	if n == nil {
		n = w.unseen(w.root, KindRun, i.run, i)
		w.runs[i.run] = n
	}
	w.endOnce(n, i, map[string]Status{
		"run.finished": StatusFinished, "run.failed": StatusFailed, "run.cancelled": StatusCancelled,
	}[i.typ])
}

// endOnce ends a span. A second end becomes an event inside it.
func (w *treeBuilder) endOnce(n *Node, i *item, status Status) {
	if n.ended {
		w.event(n, i)
		return
	}
	w.end(n, i, status)
}

// step adds a step's start or end.
func (w *treeBuilder) step(i *item) {
	if i.run == "" || i.step == "" {
		w.event(w.parent(i), i)
		return
	}
	n := w.steps[i.run][i.step]
	if i.typ == "run.step.started" {
		switch {
		case n == nil || (n.begun && n.ended):
			n = w.add(w.parent(&item{run: i.run, time: i.time, epoch: i.epoch}), KindStep, i)
			n.Name = i.step
			w.keepStep(i, n)
		case n.begun:
			w.event(n, i)
		default:
			w.begin(n, i)
		}
		return
	}
	if n == nil {
		n = w.parent(i) // creates the step
	}
	n.StartMissing = !n.begun
	w.endOnce(n, i, StatusFinished)
}

// tool adds a tool request or its outcome.
func (w *treeBuilder) tool(i *item) {
	if i.typ == "tool.requested" {
		n := w.calls[[2]string{i.run, i.key}]
		switch {
		case i.key == "" || n == nil || (n.begun && n.ended):
			n = w.add(w.parent(i), KindTool, i)
		case n.begun:
			w.event(n, i)
			return
		default:
			w.begin(n, i)
		}
		if i.key != "" {
			w.calls[[2]string{i.run, i.key}] = n
		}
		w.tools[i.id] = n
		name := [2]string{i.run, i.name}
		w.waiting[name] = append(w.waiting[name], n)
		return
	}
	status := map[string]Status{
		"tool.completed": StatusFinished, "tool.failed": StatusFailed, "tool.denied": StatusDenied,
	}[i.typ]
	if status == StatusFinished && i.failed {
		// A command that ran and exited with an error has completed, as Codex reports it.
		status = StatusFailed
	}
	n := w.request(i)
	if n == nil {
		n = w.unseen(w.parent(i), KindTool, i.name, i)
		n.StartMissing = status != StatusDenied // a denial needs no request
		if i.key != "" {
			w.calls[[2]string{i.run, i.key}] = n
		}
	}
	w.endOnce(n, i, status)
}

// request finds the request for a tool's outcome: by call ID, by cause, or else
// the run's first open request of that name.
func (w *treeBuilder) request(i *item) *Node {
	if i.key != "" {
		if n := w.calls[[2]string{i.run, i.key}]; n != nil {
			return n
		}
	}
	if n := w.tools[i.cause]; n != nil && i.cause != "" && !n.ended && n.Name == i.name {
		return n
	}
	if i.key != "" {
		return nil
	}
	name := [2]string{i.run, i.name}
	for len(w.waiting[name]) > 0 {
		n := w.waiting[name][0]
		w.waiting[name] = w.waiting[name][1:]
		if !n.ended {
			return n
		}
	}
	return nil
}

// question adds an attention request, its routing or its end.
func (w *treeBuilder) question(i *item) {
	if i.typ == "attention.requested" {
		n := w.attention[i.id]
		switch {
		case n == nil:
			w.attention[i.id] = w.add(w.parent(i), KindAttention, i)
			w.attention[i.id].call = w.tools[i.cause]
			if first := w.attention[i.cause]; first != nil && i.cause != "" { // it is asked again
				w.attention[i.id].call = first.call
			}
		case n.begun:
			w.event(n, i)
		default:
			n.Name = i.name
			w.begin(n, i)
		}
		return
	}
	n := w.attention[i.subject]
	if n == nil || i.subject == "" {
		n = w.unseen(w.parent(i), KindAttention, "", i)
		n.ID = i.subject
		w.attention[i.subject] = n
	}
	switch i.typ {
	case "attention.answered":
		w.endOnce(n, i, StatusAnswered)
		// A call that the user refuses may get no end event. If it does, that wins.
		refused := i.key == "deny" || i.key == "decline"
		if refused && n.call != nil && !n.call.ended {
			n.call.Status = StatusDenied
		}
	case "attention.timeout":
		w.endOnce(n, i, StatusTimeout)
	case "attention.resolved":
		w.resolved(n, i)
	case "control.attention.respond":
		w.commands[i.id] = w.add(n, KindCommand, i)
	default:
		w.event(n, i)
	}
}

// resolved closes a question. Usually it is already answered, and this adds the
// duration.
func (w *treeBuilder) resolved(n *Node, i *item) {
	if n.ended && i.name == string(n.Status) {
		if i.duration >= 0 {
			n.DurationMillis = new(i.duration)
		}
		return
	}
	named := *i
	if i.words == "" || i.by != "" {
		named.words = strings.TrimSpace(i.words + " " + i.name)
	}
	w.endOnce(n, &named, StatusResolved)
}

// delegationKey names a subagent: by data.child within a run, or else by the
// subject, which is the adapter's way and holds across runs.
type delegationKey struct{ run, child, subject string }

// delegation adds the start or end of another agent's work (R4660).
func (w *treeBuilder) delegation(i *item) {
	key := delegationKey{run: i.run, child: i.key}
	if i.key == "" && i.subject != "" {
		key = delegationKey{subject: i.subject}
	}
	n := w.delegations[key]
	if i.typ == "delegation.subagent.started" {
		switch {
		case n == nil || n.begun || n.endRun != i.run: // a late start is in the run of its end
			n = w.add(w.parent(i), KindDelegation, i)
		default:
			w.begin(n, i)
		}
		w.delegations[key] = n
		w.delegated[i.id] = n
		if key.subject != "" {
			w.lastNamed[i.run] = n
		}
		return
	}
	if cause := w.delegated[i.cause]; cause != nil && i.cause != "" && i.key == "" && !cause.ended {
		n = cause
	}
	if i.key == "" && (n == nil || n.ended) {
		n = cmp.Or(w.halfNamed(i), n)
	}
	if n == nil {
		n = w.unseen(w.parent(i), KindDelegation, i.name, i)
		w.delegations[key] = n
	}
	isFurtherTask := n.ended && key.subject != "" && w.delegated[i.cause] == nil
	if isFurtherTask { // no hook reports its start
		n = w.unseen(w.parent(i), KindDelegation, i.name, i)
	}
	w.endOnce(n, i, StatusFinished)
}

// halfNamed returns the open start of a subagent's end if only one of the two has a subject (R4701).
func (w *treeBuilder) halfNamed(end *item) *Node {
	n := w.lastNamed[end.run]
	if end.subject != "" {
		n = w.delegations[delegationKey{run: end.run}]
	}
	if n == nil || n.ended {
		return nil
	}
	return n
}

// verdict adds an agent's response to a command.
func (w *treeBuilder) verdict(i *item) {
	n := w.commands[i.cause]
	if n == nil || i.cause == "" {
		w.event(w.parent(i), i).Detail = strings.TrimSpace(i.words + " for=" + i.cause)
		return
	}
	status := StatusAccepted
	if i.typ == "control.rejected" {
		status = StatusRejected
	}
	w.endOnce(n, i, status)
}

// missing describes the gap [next, seq).
func (w *treeBuilder) missing(next, seq int64, restart bool) string {
	switch {
	case seq <= next:
		return "the relay has dropped events before this"
	case !w.placed || restart:
		return "begins at seq " + strconv.FormatInt(seq, 10) + ": what was before is not here"
	case seq == next+1:
		return "1 event is not here: seq " + strconv.FormatInt(next, 10)
	}
	return strconv.FormatInt(seq-next, 10) + " events are not here: seq " + strconv.FormatInt(next, 10) +
		" to " + strconv.FormatInt(seq-1, 10)
}
