package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/stream"
)

// The wire formats. A form combines one with a capture ceiling. Each ceiling resolves to
// one of three levels, so an event has at most nine frames (R197), and seven more
// for readers with a cursor.
const (
	wireSocket        = iota // WebSocket text frame
	wireChunked              // SSE, one HTTP chunk per message
	wirePlain                // SSE for HTTP/1.0
	wireCursorChunked        // these two are built by cursorFramer
	wireCursorPlain
	wires
)

// The cursor frame that follows an event on a socket is asked for as
// formWithTrailer. It resolves to formTrailer, the only free slot of an entry.
const (
	formWithTrailer = stream.Form(len(ceilings) * wires)
	formTrailer     = stream.Form(stream.MaxForms - 1)
)

// The ceiling, or the resolved level, within a form.
const (
	asReceived = iota
	atNone
	atMetadata
	ceilingRedacted // resolves to one of the others
)

// ceilings are the distinct ceilings, in the order of their forms. Shared, immutable.
var ceilings = [...]aep.Ceiling{
	asReceived:      aep.NoCeiling,
	atNone:          aep.CeilingAt(aep.LevelNone),
	atMetadata:      aep.CeilingAt(aep.LevelMetadata),
	ceilingRedacted: aep.CeilingAt(aep.LevelRedacted),
}

// formOf returns the form for a ceiling and a wire format. The ceiling full is
// the same as no ceiling (R242).
func formOf(c aep.Ceiling, wire int) stream.Form {
	for i, known := range ceilings {
		if c == known {
			return stream.Form(i*wires + wire)
		}
	}
	return stream.Form(wire)
}

// logged is an event as the engine sees it.
type logged aep.Event

// AppendKeys implements stream.Event.
func (l *logged) AppendKeys(dst []uint64) []uint64 { return (*aep.Event)(l).AppendKeys(dst) }

// Resolve implements stream.Event (R242).
func (l *logged) Resolve(f stream.Form) (form, base stream.Form) {
	if f == formWithTrailer {
		return formTrailer, 0
	}
	ev := (*aep.Event)(l)
	wire, ceiling := f%wires, f/wires
	level := stream.Form(asReceived)
	if to, rewrite := aep.ResultLevel(ev.Capture(), ev.HasData(), ceilings[ceiling]); rewrite {
		level = atMetadata
		if to == aep.LevelNone {
			level = atNone
		}
	}
	return level*wires + wire, level * wires
}

// AppendFrame implements stream.Event.
func (l *logged) AppendFrame(dst []byte, f stream.Form, base []byte) []byte {
	ev := (*aep.Event)(l)
	if f%wires == wireSocket {
		to := aep.LevelMetadata
		if f/wires == atNone {
			to = aep.LevelNone
		}
		return wsframe.AppendText(dst, ev.AppendDownlevel(nil, to))
	}
	return appendSSE(dst, ev, socketText(base), f%wires == wireChunked)
}
