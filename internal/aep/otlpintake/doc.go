// Package otlpintake turns an OpenTelemetry export into stored events.
//
// A request reads its body into an [Export] on its loop (request.go). A goroutine of its own
// then maps it with codec/otlp, drops the records whose ids the fleet holds, and numbers
// and admits the rest, which the loop submits (export.go).
//
// That goroutine computes only in one of a few slots. It maps only in its traces' turn and
// numbers only in its sessions', which last until the events are stored (turn.go). Only then
// does the fleet remember the spans. An export that gets its sessions' turn takes along
// those that wait behind it, so that they share a commit (group.go).
//
// The [Intake] owns the slots, the turns and the memory
// that fleets share (intake.go). It also knows the grants whose exports have all been
// useless (unused.go).
//
// Thread rule: an Export belongs to its loop, but to its goroutine while that runs, and
// to its group until the outcome is known. An export never waits for a turn while it holds
// a slot.
//
// The contract is docs/protocols/otlp.md.
package otlpintake
