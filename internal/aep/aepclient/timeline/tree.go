package timeline

import (
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// treeBuilder builds the tree from sorted items.
type treeBuilder struct {
	t    *Timeline
	root *Node
	gaps map[position]struct{}

	runs        map[string]*Node
	steps       map[string]map[string]*Node // by run and step
	calls       map[[2]string]*Node         // run, call id
	waiting     map[[2]string][]*Node
	tools       map[string]*Node // by the id of the request
	attention   map[string]*Node // by the id of the request
	commands    map[string]*Node
	delegations map[delegationKey]*Node
	delegated   map[string]*Node // by the id of the start
	lastNamed   map[string]*Node // by run: the latest delegation that a subject names
	drafts      map[draftKey]*draft
	keepPieces  bool

	last   position
	placed bool // last is set
}

func newTreeBuilder(b *Builder) *treeBuilder {
	return &treeBuilder{
		t:    &Timeline{Session: b.session, Events: b.Len(), Repeated: b.repeated, LeftOut: b.leftOut},
		root: &Node{}, gaps: b.gaps,
		runs: map[string]*Node{}, steps: map[string]map[string]*Node{}, calls: map[[2]string]*Node{},
		waiting: map[[2]string][]*Node{}, tools: map[string]*Node{}, attention: map[string]*Node{},
		commands: map[string]*Node{}, delegations: map[delegationKey]*Node{}, delegated: map[string]*Node{},
		lastNamed: map[string]*Node{}, drafts: map[draftKey]*draft{}, keepPieces: b.KeepPieces,
	}
}

// insert puts one item into the tree.
func (w *treeBuilder) insert(i *item) {
	w.header(i)
	if i.hasSeq && !aep.OnlyReports(w.t.Session) {
		w.position(i)
	}
	if i.message != nil && !w.keepPieces {
		w.reply(i)
		return
	}
	switch i.typ {
	case "run.started", "run.finished", "run.failed", "run.cancelled":
		w.run(i)
	case "run.step.started", "run.step.finished":
		w.step(i)
	case "tool.requested", "tool.completed", "tool.failed", "tool.denied":
		w.tool(i)
	case "attention.requested", "attention.routed", "attention.answered", "attention.resolved",
		"attention.timeout", "control.attention.respond":
		w.question(i)
	case "delegation.subagent.started", "delegation.subagent.stopped":
		w.delegation(i)
	case "control.accepted", "control.rejected":
		w.verdict(i)
	default:
		if aep.ClassOf(i.typ) == aep.ClassCommand {
			w.commands[i.id] = w.add(w.parent(i), KindCommand, i)
			return
		}
		w.event(w.parent(i), i)
	}
}

// header updates the facts about the whole session.
func (w *treeBuilder) header(i *item) {
	if !slices.Contains(w.t.Agents, i.agent) && len(w.t.Agents) < 100 {
		w.t.Agents = append(w.t.Agents, i.agent)
	}
	if i.hasSeq { // a command has its sender's host
		w.t.Fill(i.origin)
	}
	if i.hasSeq && !i.time.IsZero() { // ignore other senders' clocks
		if w.t.Start.IsZero() || i.time.Before(w.t.Start) {
			w.t.Start = i.time
		}
		if i.time.After(w.t.End) {
			w.t.End = i.time
		}
	}
	switch {
	case i.typ == "session.ended":
		w.t.Ended = true
	case i.usage != nil: // it may follow the end (R58)
		w.t.Usage.add(i.usage)
	case i.hasSeq && !strings.HasPrefix(i.typ, "control."): // the answer to a command comes late
		w.t.Ended = false
	}
	if i.typ == "error.raised" {
		w.t.Errors++
	}
}

// position adds the restarts and gaps that precede an item (TIMELINE-4).
func (w *treeBuilder) position(i *item) {
	now := position{i.epoch, i.seq}
	next := w.last.seq + 1
	restart := w.placed && i.epoch > w.last.epoch
	if restart || !w.placed {
		next = 0
	}
	parent := w.root
	if run := w.runs[i.run]; run != nil && !run.ended && i.run != "" {
		parent = run
	}
	if restart {
		w.mark(parent, &Node{Kind: KindRestart, Epoch: i.epoch})
	}
	_, announced := w.gaps[now]
	if i.seq > next || announced {
		w.mark(parent, &Node{
			Kind: KindGap, Epoch: i.epoch, Missing: max(i.seq-next, 0), Announced: announced,
			Name: w.missing(next, i.seq, restart),
		})
	}
	w.last, w.placed = now, true
}

// mark adds a node that has no event.
func (w *treeBuilder) mark(parent, n *Node) { parent.Children = append(parent.Children, n) }

// parent returns an item's step, run or session node, creating it if needed.
func (w *treeBuilder) parent(i *item) *Node {
	if i.run == "" {
		return w.root
	}
	run := w.runs[i.run]
	if run == nil {
		run = w.unseen(w.root, KindRun, i.run, i)
		w.runs[i.run] = run
	}
	if i.step == "" {
		return run
	}
	step := w.steps[i.run][i.step]
	if step == nil {
		step = w.unseen(run, KindStep, i.step, i)
		step.Status, step.StartMissing = StatusNone, false // a step needs no events of its own
		w.keepStep(i, step)
	}
	return step
}

// keepStep makes n the step that events of its name belong to.
func (w *treeBuilder) keepStep(i *item, n *Node) {
	if w.steps[i.run] == nil {
		w.steps[i.run] = map[string]*Node{}
	}
	w.steps[i.run][i.step] = n
}

// add starts a span with an item.
func (w *treeBuilder) add(parent *Node, kind Kind, i *item) *Node {
	n := &Node{Kind: kind, Name: i.name, Status: StatusOpen}
	w.begin(n, i)
	parent.Children = append(parent.Children, n)
	return n
}

// unseen adds a span for an item whose start event is missing.
func (w *treeBuilder) unseen(parent *Node, kind Kind, name string, i *item) *Node {
	n := &Node{Kind: kind, Name: name, Status: StatusOpen, Start: i.time, Epoch: i.epoch, StartMissing: true}
	parent.Children = append(parent.Children, n)
	return n
}

// begin sets the start of a span, which may already have ended.
func (w *treeBuilder) begin(n *Node, i *item) {
	n.begun, n.StartMissing = true, false
	n.Start = i.time
	n.Detail = i.words
	n.Epoch = i.epoch
	if n.Kind == KindAttention || n.Kind == KindCommand {
		n.ID = i.id
	}
	n.rows = i.question
	if !i.brief {
		for _, row := range i.question {
			n.Question = append(n.Question, row.Mark+row.Text)
		}
	}
	if n.Status == StatusNone {
		n.Status = StatusOpen
	}
	n.rate(i)
	if n.ended {
		n.measure()
	}
}

// end sets the end of a span.
func (w *treeBuilder) end(n *Node, i *item, status Status) {
	n.ended = true
	n.endRun = i.run
	n.Status = status
	n.End = i.time
	n.Outcome = i.words
	n.By = i.by
	if i.duration >= 0 {
		n.DurationMillis = new(i.duration)
	}
	n.rate(i)
	n.measure()
}

// measure computes the duration if none was reported.
func (n *Node) measure() {
	if n.DurationMillis == nil && n.begun && !n.Start.IsZero() && !n.End.Before(n.Start) {
		n.DurationMillis = new(n.End.Sub(n.Start).Milliseconds())
	}
}

// rate keeps the highest severity of a span's own events.
func (n *Node) rate(i *item) {
	old, rated := aep.ParseSeverity(n.Severity)
	isFirst := !rated && i.severity != aep.SeverityInfo
	isHigher := rated && i.severity > old
	if isFirst || isHigher {
		n.Severity = i.severity.String()
	}
}

// event adds an item as a line of its own.
func (w *treeBuilder) event(parent *Node, i *item) *Node {
	n := &Node{Kind: KindEvent, Name: i.typ, Start: i.time, Epoch: i.epoch, Detail: i.words, By: i.by, begun: true}
	n.rate(i)
	parent.Children = append(parent.Children, n)
	return n
}

// finish marks unended spans and computes the totals (TIMELINE-3).
func (w *treeBuilder) finish() *Timeline {
	w.t.Children = w.root.Children
	w.t.Totals = map[Kind]map[Status]int{}
	w.settle(w.root, w.t.Ended)
	return w.t
}

func (w *treeBuilder) settle(parent *Node, over bool) {
	for _, n := range parent.Children {
		over := over
		if n.ownRun != nil { // the subagent has outlived the run that started it
			over = w.t.Ended || n.ownRun.ended
		}
		if n.Status == StatusOpen && over {
			n.Status = StatusUnended
		}
		if n.Kind != KindEvent {
			if w.t.Totals[n.Kind] == nil {
				w.t.Totals[n.Kind] = map[Status]int{}
			}
			w.t.Totals[n.Kind][n.Status]++
		}
		w.settle(n, over || n.ended)
	}
}
