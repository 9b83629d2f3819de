// Package timeline arranges one session's events as a tree and prints it: runs
// and steps, tool calls and their durations, questions and answers,
// delegations, commands, failures, restarts and gaps.
//
// It relates events as AEP 0.1 defines: by `run` and `step`, by a tool's call
// ID, by `subject` (attention, subagents) and by `cause` (tools without a call
// ID, subagents, acknowledgements). A span is a node with a start and an end.
// Only Fetch and Read do I/O; they fill a Builder from a relay or a file.
//
//   - TIMELINE-1: the timeline does not depend on the order in which events with a
//     position were added, nor on events added twice: they are sorted by
//     (epoch, seq) and known by (source, id). Events without a position
//     (commands, attention.routed) are put in by their time, after their cause
//     and before their effects.
//   - TIMELINE-2: every event appears, as the start or end of a span or as its
//     own line. An end without a start creates a span, which a late start
//     completes. A second end becomes an event inside the span, unless it ends
//     a subagent's further task (R4660). The pieces of a
//     streamed reply and its whole text are one span.
//   - TIMELINE-3: a span without an end is open, or unended once its parent has
//     ended. A subagent with a run of its own goes by that run instead.
//   - TIMELINE-4: a missing seq is shown as a gap, a new epoch as a restart.
//     Gaps are inferred from the events, and marked if the relay announced
//     them.
//   - TIMELINE-5: memory is bounded: maxEvents and maxTextBytes for all, maxWordBytes
//     for each text kept but a question. Beyond that the earliest events are left out and
//     counted.
//   - TIMELINE-6: cost is n log n.
//   - TIMELINE-7: a session that only reports (aep.OnlyReports) is sorted by time, and
//     has a gap only if the relay has announced one.
//
// Thread rule: a Builder belongs to one goroutine; a Timeline is its caller's.
package timeline
