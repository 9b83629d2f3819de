package aep

import "strings"

// LevelUnder is [ResultLevel] for e. If rewrite is true, [Event.AppendLowered]
// makes the text to deliver. It does not read the payload. Any goroutine.
func (e *Event) LevelUnder(ceiling Ceiling) (to Level, rewrite bool) {
	if ceiling == NoCeiling {
		return e.capture, false
	}
	return ResultLevel(e.ContentLevel(), e.hasData, ceiling)
}

// ContentLevel returns the ceiling that a reader needs for the event's content.
// That is its `capture`, but LevelFull for a payload without one whose type is AEP's or
// Sluice's, since nobody has said that it is free of secrets (R4800). Any goroutine.
func (e *Event) ContentLevel() Level {
	if e.hasCapture || !e.hasData || isOtherVendors(e.Type()) {
		return e.capture
	}
	return LevelFull
}

func isOtherVendors(eventType string) bool {
	return strings.HasPrefix(eventType, "x.") && !strings.HasPrefix(eventType, "x.sluice.")
}

// AppendLowered is [Event.AppendDownlevel], except that an event without
// `capture` keeps its bytes at LevelMetadata if it has no content (R4800). Any
// goroutine; the caller owns dst.
func (e *Event) AppendLowered(dst []byte, to Level) []byte {
	lowered, lostContent := e.downlevel(dst, to)
	if lostContent || e.hasCapture || to == LevelNone {
		return lowered
	}
	return append(lowered[:len(dst)], e.Text()...)
}
