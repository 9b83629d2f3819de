package summary

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	maxOpenTools = 16
	// maxKeptCallBytes is the size up to which an open tool call keeps its whole event instead
	// of the tool's name. That saves parsing the name during ingest, and most calls end before
	// any row shows it.
	maxKeptCallBytes = 2 << 10
)

// startTool takes the latest event, a tool.requested (R1104).
func (w *work) startTool(ev *aep.Event, m boundary) {
	if ev.SizeBytes() <= maxKeptCallBytes {
		m.event = ev.Clone()
	} else {
		m.name = toolOf(ev)
	}
	if run, ok := runKey(ev); ok {
		m.run = run
	}
	if len(w.tools) == maxOpenTools {
		w.drop(&w.tools, 0)
	}
	w.tools, w.textBytes = append(w.tools, m), w.textBytes+m.textBytes()
}

// endTool ends the earliest open call of the tool that ev names. The session list shows only the
// tool's name, so there is no need to match call ids. If only one call is open, the name is
// compared only for a tool.denied. w may be nil.
func (w *work) endTool(ev *aep.Event, end boundary) {
	if w == nil {
		return
	}
	// A call that a restart has left behind must not take the end of a new one.
	isOpen := func(m boundary) bool { return m.at.Epoch >= end.at.Epoch || w.isLiveCall(m) }
	first := slices.IndexFunc(w.tools, isOpen)
	if first < 0 || !w.tools[first].at.Less(end.at) {
		return
	}
	isAlone := !slices.ContainsFunc(w.tools[first+1:], isOpen)
	if isAlone && ev.Type() != "tool.denied" { // only a denial may come without a request
		w.drop(&w.tools, first)
		return
	}
	name := toolOf(ev)
	if i := slices.IndexFunc(w.tools, func(m boundary) bool { return m.at.Less(end.at) && isOpen(m) && m.tool() == name }); i >= 0 {
		w.drop(&w.tools, i)
	}
}

// tool returns the tool of the latest live call, or "".
func (w *work) tool() string {
	for _, m := range slices.Backward(w.tools) {
		if w.isLiveCall(m) {
			return m.tool()
		}
	}
	return ""
}

// tool returns the name of an open call's tool.
func (m *boundary) tool() string {
	if m.event != nil {
		return toolOf(m.event)
	}
	return m.name
}

func toolOf(ev *aep.Event) string { return keptText(ev.DataString("tool", "name")) }
